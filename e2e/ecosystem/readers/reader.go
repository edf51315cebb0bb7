// Reads the topic `table` in a group with kafka-go, and prints a line for each Fetch.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func main() {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: os.Args[1:], GroupID: "kafka-go", Topic: "table"})
	go func() {
		for range time.Tick(500 * time.Millisecond) {
			fmt.Print(strings.Repeat("fetch\n", int(reader.Stats().Fetches)))
		}
	}()
	for {
		if _, err := reader.ReadMessage(context.Background()); err != nil {
			log.Fatal(err)
		}
	}
}
