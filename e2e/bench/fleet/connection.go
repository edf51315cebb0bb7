package main

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The defaults of the Java client.
const (
	connectTimeout   = 10 * time.Second
	requestTimeout   = 30 * time.Second
	rebalanceTimeout = 5 * time.Minute
)

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("fleet"))

// A connection has one request at a time, in a version without tagged fields.
type connection struct {
	net.Conn
	reader *bufio.Reader
}

func dial(address string) (*connection, error) {
	socket, err := net.DialTimeout("tcp", address, connectTimeout)
	if err != nil {
		return nil, err
	}
	return &connection{socket, bufio.NewReaderSize(socket, 512)}, nil
}

func call[R kmsg.Response](c *connection, request kmsg.Request) (R, error) {
	response := request.ResponseKind().(R)
	timeout := requestTimeout
	if request.Key() == kmsg.JoinGroup.Int16() {
		timeout += rebalanceTimeout
	}
	if err := c.SetDeadline(time.Now().Add(timeout)); err != nil {
		return response, err
	}
	if _, err := c.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
		return response, err
	}
	// The length, and the correlation id.
	var header [8]byte
	if _, err := io.ReadFull(c.reader, header[:]); err != nil {
		return response, err
	}
	body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
	if _, err := io.ReadFull(c.reader, body); err != nil {
		return response, err
	}
	return response, response.ReadFrom(body)
}

func metadataRequest(topic string) *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}, AllowAutoTopicCreation: true}
}

func address(host string, port int32) string { return net.JoinHostPort(host, fmt.Sprint(port)) }
