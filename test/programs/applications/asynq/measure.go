package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/hibiken/asynq"
)

const concurrency = 50

// measure queues empty tasks, runs them, and prints how many a second: `asynq measure port db tasks`.
func measure(args []string) {
	db, _ := strconv.Atoi(args[1])
	count, _ := strconv.Atoi(args[2])
	node := asynq.RedisClientOpt{Addr: "127.0.0.1:" + args[0], DB: db, Password: os.Getenv("PASSWORD")}
	client := asynq.NewClient(node)
	start := time.Now()

	var pending sync.WaitGroup
	pending.Add(count)
	for producer := 0; producer < concurrency; producer++ {
		go func(first int) {
			for i := first; i < count; i += concurrency {
				if _, err := client.Enqueue(asynq.NewTask("empty", nil)); err != nil {
					log.Fatal(err)
				}
				pending.Done()
			}
		}(producer)
	}
	pending.Wait()

	pending.Add(count)
	server := asynq.NewServer(node, asynq.Config{Concurrency: concurrency, LogLevel: asynq.ErrorLevel})
	err := server.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		pending.Done()
		return nil
	}))
	if err != nil {
		log.Fatal(err)
	}
	pending.Wait()
	fmt.Println(float64(count) / time.Since(start).Seconds())
	server.Shutdown()
}
