package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// message is an encoded protocol buffer. Callers take the field numbers from k8s.io/cri-api,
// pkg/apis/runtime/v1/api.proto.
type message []byte

// field encodes a string or a nested message.
func field(number int, value []byte) message {
	head := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(number<<3|2)), uint64(len(value)))
	return append(head, value...)
}

func integer(number int, value int64) message {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(number<<3)), uint64(value))
}

// pairs decodes a map<string, string>.
func (m message) pairs(number int) map[string]string {
	found := map[string]string{}
	for _, entry := range m.all(number) {
		found[entry.text(1)] = entry.text(2)
	}
	return found
}

// each visits the fields. The CRI uses varints and length-delimited values only.
func (m message) each(wanted int, visit func(uint64, message)) {
	for len(m) > 0 {
		key, keyBytes := binary.Uvarint(m)
		number, numberBytes := binary.Uvarint(m[keyBytes:])
		m = m[keyBytes+numberBytes:]
		var value message
		if key&7 == 2 {
			value, m = m[:number], m[number:]
		}
		if int(key>>3) == wanted {
			visit(number, value)
		}
	}
}

func (m message) all(number int) (found []message) {
	m.each(number, func(_ uint64, value message) { found = append(found, value) })
	return found
}

// at follows nested fields; an absent one is empty.
func (m message) at(numbers ...int) message {
	for _, number := range numbers {
		var inner message
		m.each(number, func(_ uint64, value message) { inner = value })
		m = inner
	}
	return m
}

func (m message) text(numbers ...int) string { return string(m.at(numbers...)) }

func (m message) texts(number int) []string {
	found := []string{}
	for _, value := range m.all(number) {
		found = append(found, string(value))
	}
	return found
}

func (m message) number(number int) (found uint64) {
	m.each(number, func(value uint64, _ message) { found = value })
	return found
}

// call makes one unary gRPC call, such as RuntimeService/Version.
func call(endpoint string, timeout time.Duration, method string, request message) (message, error) {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	client := http.Client{Timeout: timeout, Transport: &http.Transport{
		Protocols: &protocols,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("unix", strings.TrimPrefix(endpoint, "unix://"))
		},
	}}
	frame := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(request))), request...)
	response, err := client.Post("http://localhost/runtime.v1."+method, "application/grpc", bytes.NewReader(frame))
	if err != nil {
		return nil, fmt.Errorf("validate service connection: endpoint %q: %v", endpoint, errors.Unwrap(err))
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	// An error without a body has its status in the headers.
	header := func(name string) string { return response.Header.Get(name) + response.Trailer.Get(name) }
	if code := header("Grpc-Status"); code != "0" || len(body) < 5 {
		text, _ := url.PathUnescape(header("Grpc-Message"))
		name := map[string]string{"4": "DeadlineExceeded", "5": "NotFound", "12": "Unimplemented", "14": "Unavailable"}[code]
		if name == "" {
			name = "Unknown"
		}
		return nil, fmt.Errorf("rpc error: code = %s desc = %s", name, text)
	}
	return body[5:], nil
}
