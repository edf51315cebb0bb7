// A proxy that delays each HTTP request to the store. On Linux the kernel moves the bodies, so it takes little CPU.

package main

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"time"
)

func loopback(port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}
}

func serveProxy(port, storePort int, delay time.Duration) error {
	listener, err := net.ListenTCP("tcp", loopback(port))
	if err != nil {
		return err
	}
	for {
		node, err := listener.AcceptTCP()
		if err != nil {
			return err
		}
		go relay(node, storePort, delay)
	}
}

// relay closes both connections when one fails, which is how the node learns of the failure.
func relay(node *net.TCPConn, storePort int, delay time.Duration) {
	defer node.Close()
	store, err := net.DialTCP("tcp", nil, loopback(storePort))
	if err != nil {
		return
	}
	defer store.Close()
	go func() {
		_, _ = node.ReadFrom(store)
		node.Close()
	}()
	requests := bufio.NewReader(node)
	for {
		head, bodyBytes, err := readHead(requests)
		if err != nil {
			return
		}
		time.Sleep(delay)
		// Neither call can fail for bytes that are in the buffer.
		buffered, _ := requests.Peek(min(bodyBytes, requests.Buffered()))
		head = append(head, buffered...)
		_, _ = requests.Discard(len(buffered))
		if _, err := store.Write(head); err != nil {
			return
		}
		if _, err := io.CopyN(store, node, int64(bodyBytes-len(buffered))); err != nil {
			return
		}
	}
}

// readHead relies on S3's rule that a request with a body has a Content-Length.
func readHead(requests *bufio.Reader) (head []byte, bodyBytes int, err error) {
	for line := ""; line != "\r\n" && err == nil; {
		line, err = requests.ReadString('\n')
		head = append(head, line...)
		if name, value, _ := strings.Cut(line, ":"); err == nil && strings.EqualFold(name, "Content-Length") {
			bodyBytes, err = strconv.Atoi(strings.TrimSpace(value))
		}
	}
	return head, bodyBytes, err
}
