// Asynq: `asynq worker` runs its tasks, `asynq` gives it some.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/hibiken/asynq"
)

const queue = "default"

var nodes = asynq.RedisFailoverClientOpt{
	MasterName:    "mymaster",
	SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
}

func add(_ context.Context, task *asynq.Task) error {
	var numbers []int
	if err := json.Unmarshal(task.Payload(), &numbers); err != nil {
		return err
	}
	_, err := fmt.Fprint(task.ResultWriter(), numbers[0]+numbers[1])
	return err
}

func failOnce(ctx context.Context, task *asynq.Task) error {
	retries, _ := asynq.GetRetryCount(ctx)
	if retries == 0 {
		return errors.New("this is to be tried again")
	}
	_, err := fmt.Fprint(task.ResultWriter(), retries)
	return err
}

func work() {
	server := asynq.NewServer(nodes, asynq.Config{
		Concurrency:    2,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 2 * time.Second },
	})
	mux := asynq.NewServeMux()
	mux.HandleFunc("add", add)
	mux.HandleFunc("fail-once", failOnce)
	if err := server.Run(mux); err != nil {
		log.Fatal(err)
	}
}

// insist retries an operation that a node crash has interrupted.
func insist[T any](operation func() (T, error)) T {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		result, err := operation()
		if err == nil {
			return result
		}
		if time.Now().After(deadline) {
			log.Fatal(err)
		}
	}
}

func produce() {
	client := asynq.NewClient(nodes)
	inspector := asynq.NewInspector(nodes)

	enqueue := func(kind string, payload string, options ...asynq.Option) string {
		options = append(options, asynq.Retention(time.Hour))
		return insist(func() (*asynq.TaskInfo, error) {
			return client.Enqueue(asynq.NewTask(kind, []byte(payload)), options...)
		}).ID
	}
	resultsOf := func(ids ...string) []string {
		results := make([]string, len(ids))
		for i, id := range ids {
			results[i] = insist(func() (string, error) {
				info, err := inspector.GetTaskInfo(queue, id)
				if err == nil && info.State != asynq.TaskStateCompleted {
					err = fmt.Errorf("task %s is %s", id, info.State)
				}
				if err != nil {
					return "", err
				}
				return string(info.Result), nil
			})
		}
		return results
	}
	addAll := func(count int) []string {
		ids := make([]string, count)
		for i := range ids {
			ids[i] = enqueue("add", fmt.Sprintf("[%d, 100]", i))
		}
		return ids
	}

	answers := map[string][]string{"before": resultsOf(addAll(3)...)}
	input := bufio.NewScanner(os.Stdin)
	fmt.Println("ready")
	input.Scan()
	delayed := enqueue("add", "[1, 2]", asynq.ProcessIn(3*time.Second))
	retried := enqueue("fail-once", "", asynq.ProcessIn(3*time.Second))
	fmt.Println("half")
	input.Scan()
	answers["after"] = resultsOf(addAll(10)...)
	answers["delayed"] = resultsOf(delayed)
	answers["retries"] = resultsOf(retried)
	json.NewEncoder(os.Stdout).Encode(answers)
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == "measure" {
		measure(os.Args[2:])
	} else if len(os.Args) > 1 {
		work()
	} else {
		produce()
	}
}
