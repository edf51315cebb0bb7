// The registry client of franz-go. ../../README.md describes the task and the output.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/twmb/franz-go/pkg/sr"
)

type task struct {
	Action    string
	Bootstrap string
	Registry  string
	Revision  string
	Topics    map[string]sr.SchemaType
	Records   int
}

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	var t task
	check(json.Unmarshal([]byte(os.Args[1]), &t))
	kafkaOptions := []kgo.Opt{kgo.SeedBrokers(strings.Split(t.Bootstrap, ",")...), kgo.AllowAutoTopicCreation()}
	registryOptions := []sr.ClientOpt{sr.URLs(t.Registry)}
	if user, isSecured := os.LookupEnv("E2E_USER"); isSecured {
		password := os.Getenv("E2E_PASSWORD")
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("E2E_CA"))))
		login := scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
		kafkaOptions = append(kafkaOptions, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(login))
		registryOptions = append(registryOptions, sr.DialTLSConfig(&tls.Config{RootCAs: roots}), sr.BasicAuth(user, password))
	}
	kafka := must(kgo.NewClient(kafkaOptions...))
	defer kafka.Close()
	registry := must(sr.NewClient(registryOptions...))
	if t.Action == "produce" {
		check(json.NewEncoder(os.Stdout).Encode(produce(t, kafka, registry)))
	} else {
		check(json.NewEncoder(os.Stdout).Encode(consume(t, kafka, registry)))
	}
}

func read(path string) string {
	return string(must(os.ReadFile("../../schemas/" + path)))
}

func produce(t task, kafka *kgo.Client, registry *sr.Client) map[string]any {
	results := map[string]any{}
	for topic, schemaType := range t.Topics {
		ending := map[sr.SchemaType]string{sr.TypeAvro: "avsc", sr.TypeProtobuf: "proto", sr.TypeJSON: "json"}[schemaType]
		subject := "customer." + ending
		customer := must(registry.CreateSchema(ctx, subject, sr.Schema{Schema: read(subject), Type: schemaType}))
		reference := sr.SchemaReference{Name: subject, Subject: subject, Version: customer.Version}
		if schemaType == sr.TypeAvro {
			reference.Name = "shop.Customer"
		}
		schema := sr.Schema{Schema: read(t.Revision + "/order." + ending), Type: schemaType, References: []sr.SchemaReference{reference}}
		order, err := registry.CreateSchema(ctx, topic+"-value", schema)
		if refusal, isRefused := errors.AsType[*sr.ResponseError](err); isRefused {
			log.Print(refusal)
			results[topic] = refusal.StatusCode
			continue
		}
		check(err)
		var value orderValue
		check(json.Unmarshal([]byte(read(t.Revision+"/value.json")), &value))
		record := kgo.Record{Topic: topic, Value: newSerde(registry, order.ID).MustEncode(value)}
		check(kafka.ProduceSync(ctx, &record).FirstErr())
		results[topic] = "produced"
	}
	return results
}

func consume(t task, kafka *kgo.Client, registry *sr.Client) map[string][]orderValue {
	kafka.AddConsumeTopics(slices.Collect(maps.Keys(t.Topics))...)
	results := map[string][]orderValue{}
	for remaining := len(t.Topics) * t.Records; remaining > 0; {
		fetches := kafka.PollFetches(ctx)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			id, _, err := new(sr.ConfluentHeader).DecodeID(record.Value)
			check(err)
			var value orderValue
			check(newSerde(registry, id).Decode(record.Value, &value))
			results[record.Topic] = append(results[record.Topic], value)
			remaining--
		}
	}
	return results
}
