// A writer for failover.test.ts, with go-redis.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	db, err := strconv.Atoi(os.Getenv("DB"))
	if err != nil {
		log.Fatal(err)
	}
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:    "mymaster",
		SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
		DB:            db,
		// With the default, a dial times out before the queries to a frozen sentinel do, and no other is tried.
		ReadTimeout: time.Second,
	})
	for n := 0; ; n++ {
		if err := client.SAdd(context.Background(), os.Getenv("KEY"), n).Err(); err != nil {
			log.Print(err)
		} else {
			fmt.Println(n)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
