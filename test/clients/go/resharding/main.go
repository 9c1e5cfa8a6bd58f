// A writer for resharding.test.ts, with go-redis.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: strings.Split(os.Getenv("NODES"), ",")})
	for n := 0; ; n++ {
		if err := client.Set(context.Background(), fmt.Sprint(os.Getenv("PREFIX"), n), n, 0).Err(); err != nil {
			log.Print(err)
		} else {
			fmt.Println(n)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
