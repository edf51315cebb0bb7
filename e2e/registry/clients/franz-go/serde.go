package main

import (
	"encoding/json"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"
)

type customerValue struct {
	Name string `json:"name" avro:"name"`
	City string `json:"city" avro:"city"`
}

type orderValue struct {
	Number   int           `json:"number" avro:"number"`
	Price    float64       `json:"price" avro:"price"`
	Items    []string      `json:"items" avro:"items"`
	Customer customerValue `json:"customer" avro:"customer"`
	Note     string        `json:"note,omitempty" avro:"note"`
}

// newSerde compiles the texts that the registry returns for an id and its references. pkg/sr has no codecs of its own.
func newSerde(registry *sr.Client, id int) *sr.Serde {
	schema := must(registry.SchemaByID(ctx, id))
	references := map[string]string{}
	for _, reference := range schema.References {
		references[reference.Name] = must(registry.SchemaByVersion(ctx, reference.Subject, reference.Version)).Schema.Schema
	}
	options := []sr.EncodingOpt{sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal)}
	switch schema.Type {
	case sr.TypeAvro:
		options = avroCodec(schema.Schema, references)
	case sr.TypeProtobuf:
		options = protobufCodec(schema.Schema, references)
	}
	serde := sr.NewSerde()
	serde.Register(id, orderValue{}, options...)
	return serde
}

func avroCodec(text string, references map[string]string) []sr.EncodingOpt {
	var names avro.SchemaCache
	for _, reference := range references {
		must(avro.ParseWithCache(reference, "", &names))
	}
	schema := must(avro.ParseWithCache(text, "", &names))
	return []sr.EncodingOpt{
		sr.EncodeFn(func(value any) ([]byte, error) { return avro.Marshal(schema, value) }),
		sr.DecodeFn(func(payload []byte, value any) error { return avro.Unmarshal(schema, payload, value) }),
	}
}

func protobufCodec(text string, files map[string]string) []sr.EncodingOpt {
	files["order.proto"] = text
	sources := protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&sources)}
	descriptor := must(compiler.Compile(ctx, "order.proto"))[0].Messages().Get(0)
	return []sr.EncodingOpt{
		sr.Index(0),
		sr.EncodeFn(func(value any) ([]byte, error) {
			message := dynamicpb.NewMessage(descriptor)
			check(protojson.Unmarshal(must(json.Marshal(value)), message))
			return proto.Marshal(message)
		}),
		sr.DecodeFn(func(payload []byte, value any) error {
			message := dynamicpb.NewMessage(descriptor)
			check(proto.Unmarshal(payload, message))
			return json.Unmarshal(must(protojson.Marshal(message)), value)
		}),
	}
}
