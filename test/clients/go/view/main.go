// A program for cluster-view.test.ts, with go-redis.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"
)

func round(ctx context.Context, client *redis.ClusterClient, prefix string) (found []string, err error) {
	keys, _ := strconv.Atoi(os.Getenv("KEYS"))
	for i := range keys {
		if err := client.Set(ctx, fmt.Sprint(prefix, i), "v", 0).Err(); err != nil {
			return nil, err
		}
	}
	var mutex sync.Mutex
	err = client.ForEachMaster(ctx, func(ctx context.Context, master *redis.Client) error {
		mutex.Lock()
		defer mutex.Unlock()
		scan := master.Scan(ctx, 0, prefix+"*", 1000).Iterator()
		for scan.Next(ctx) {
			found = append(found, scan.Val())
		}
		return scan.Err()
	})
	return found, err
}

func main() {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:" + os.Getenv("PORT")}})
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if found, err := round(context.Background(), client, input.Text()); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println(strings.Join(found, " "))
		}
	}
}
