// Uses go-redis as its users do, and prints every reply.
//
//	go run . redis://127.0.0.1:6379/3
//	go run . redis://127.0.0.1:6379 cluster
//	CACERT=ca.crt CERT=client.crt KEY=client.key go run . rediss://user:password@127.0.0.1:6379/3
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

var ctx = context.Background()

// The defaults of a few seconds are too short for a busy machine.
const timeout = time.Minute

func main() {
	options := must(redis.ParseURL(os.Args[1]))
	options.DialTimeout, options.ReadTimeout = timeout, timeout
	if options.TLSConfig != nil {
		options.TLSConfig = tlsConfig()
	}
	if len(os.Args) > 2 {
		useCluster(options)
		return
	}
	client := redis.NewClient(options)
	defer client.Close()
	say(client.FlushDB(ctx).Result())
	useStrings(client)
	usePipeline(client)
	useTransactions(client)
	useScript(client)
	usePubSub(client)
	scan(client)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func tlsConfig() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("CACERT"))))
	pair := must(tls.LoadX509KeyPair(os.Getenv("CERT"), os.Getenv("KEY")))
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
}

func say(answer any, err error) {
	fmt.Println(answer, err)
}

func useStrings(client *redis.Client) {
	say(client.Set(ctx, "k", "v", time.Minute).Result())
	say(client.Get(ctx, "k").Result())
	say(client.Get(ctx, "none").Result())
	say(client.SetNX(ctx, "k", "w", 0).Result())
	say(client.MGet(ctx, "k", "none").Result())
	say(client.IncrBy(ctx, "n", 41).Result())
	say(client.IncrByFloat(ctx, "f", 1.5).Result())
	left, err := client.TTL(ctx, "k").Result()
	say(left > 30*time.Second && left <= time.Minute, err)
	say(client.Del(ctx, "k", "none").Result())
	say(client.Incr(ctx, "text\xff\x00").Result())
	say(client.Do(ctx, "SET", "k").Result())
}

func usePipeline(client *redis.Client) {
	say(client.Pipelined(ctx, func(pipe redis.Pipeliner) error {
		pipe.Set(ctx, "piped", 1, 0)
		pipe.Incr(ctx, "piped")
		pipe.Get(ctx, "piped")
		return nil
	}))
}

func useTransactions(client *redis.Client) {
	double := func(meanwhile func()) error {
		return client.Watch(ctx, func(tx *redis.Tx) error {
			n, err := tx.Get(ctx, "n").Int()
			if err != nil {
				return err
			}
			meanwhile()
			_, err = tx.TxPipelined(ctx, func(pipe redis.Pipeliner) error {
				pipe.Set(ctx, "n", 2*n, 0)
				return nil
			})
			return err
		}, "n")
	}
	say("undisturbed", double(func() {}))
	say("disturbed", double(func() { client.Incr(ctx, "n") }))
	say(client.Get(ctx, "n").Result())
}

func useScript(client *redis.Client) {
	add := redis.NewScript("return redis.call('INCRBY', KEYS[1], ARGV[1])")
	say(add.Run(ctx, client, []string{"n"}, 5).Result())
	say(add.Run(ctx, client, []string{"n"}, 5).Result())
}

func usePubSub(client *redis.Client) {
	subscription := client.Subscribe(ctx, "news")
	defer subscription.Close()
	say(subscription.Receive(ctx))
	say(client.Publish(ctx, "news", "hello").Result())
	say(subscription.ReceiveMessage(ctx))
}

func scan(client *redis.Client) {
	for i := range 100 {
		client.Set(ctx, fmt.Sprintf("scanned:%02d", i), i, 0)
	}
	var keys []string
	found := client.Scan(ctx, 0, "scanned:*", 10).Iterator()
	for found.Next(ctx) {
		keys = append(keys, found.Val())
	}
	slices.Sort(keys)
	say(slices.Compact(keys), found.Err())
}

// Prints how many of 100 keys have the value that they were given.
func useCluster(first *redis.Options) {
	client := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:       []string{first.Addr},
		Username:    first.Username,
		Password:    first.Password,
		TLSConfig:   first.TLSConfig,
		DialTimeout: timeout,
		ReadTimeout: timeout,
	})
	defer client.Close()
	right := 0
	for i := range 100 {
		key, value := fmt.Sprintf("go:%d", i), fmt.Sprint(i)
		if err := client.Set(ctx, key, value, 0).Err(); err != nil {
			say(key, err)
		}
		if client.Get(ctx, key).Val() == value {
			right++
		}
	}
	fmt.Println(right)
}
