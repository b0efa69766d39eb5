package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

// Requests overlap, and each ends before TCP's first retransmission. So backoff does not prolong a measured silence.
const timeout = time.Second

// connect resolves the name again. A shared Resolver would merge overlapping lookups into one.
func connect(address string, deadline time.Time) (net.Conn, error) {
	dialer := net.Dialer{Deadline: deadline, Resolver: &net.Resolver{}}
	link, err := dialer.Dial("tcp", address)
	if err == nil {
		must(link.SetDeadline(deadline))
	}
	return link, err
}

func get(name string, deadline time.Time) error {
	link, err := connect(name+":80", deadline)
	if err != nil {
		return err
	}
	defer link.Close()
	fmt.Fprintf(link, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", name)
	response, err := http.ReadResponse(bufio.NewReader(link), nil)
	if err == nil && response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return err
}

// exchange sends one message of PostgreSQL's protocol and reads until ReadyForQuery, which follows the commit.
// It returns the rows of a result with one column.
func exchange(link net.Conn, reader io.Reader, kind, body string) (rows []string, err error) {
	if _, err = link.Write(append(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body))), body...)); err != nil {
		return nil, err
	}
	for {
		var head [5]byte
		if _, err = io.ReadFull(reader, head[:]); err != nil {
			return nil, err
		}
		content := make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		if _, err = io.ReadFull(reader, content); err != nil {
			return nil, err
		}
		switch head[0] {
		case 'D':
			rows = append(rows, string(content[6:])) // after the column count and the length
		case 'E':
			return nil, fmt.Errorf("%q", content)
		case 'Z':
			return rows, nil
		}
	}
}

func query(name, statement string, deadline time.Time) ([]string, error) {
	link, err := connect(name+":5432", deadline)
	if err != nil {
		return nil, err
	}
	defer link.Close()
	reader := bufio.NewReader(link)
	if _, err = exchange(link, reader, "", "\x00\x03\x00\x00user\x00postgres\x00\x00"); err != nil {
		return nil, err
	}
	defer link.Write([]byte("X\x00\x00\x00\x04"))
	return exchange(link, reader, "Q", statement+"\x00")
}

func request(scheme, name string, began time.Time) error {
	if scheme == "http" {
		return get(name, began.Add(timeout))
	}
	_, err := query(name, fmt.Sprintf("INSERT INTO commits VALUES (%d)", began.UnixMicro()), began.Add(timeout))
	return err
}

// runClient appends "START END RESULT" to /records/NAME for each request. START, in microseconds, is also the ID of a
// commit. RESULT is "ok" or the error.
func runClient(period string, urls []string) {
	interval, err := time.ParseDuration(period)
	must(err)
	for _, url := range urls {
		scheme, name, _ := strings.Cut(url, "://")
		file := openRecords("/records/" + name)
		go func() {
			for range time.Tick(interval) {
				go func(began time.Time) {
					result := "ok"
					if err := request(scheme, name, began); err != nil {
						result = err.Error()
					}
					_, err := fmt.Fprintf(file, "%d %.3f %s\n", began.UnixMicro(), seconds(time.Now()), result)
					must(err)
				}(time.Now())
			}
		}()
		time.Sleep(interval / time.Duration(len(urls)))
	}
	waitForSigterm()
}

func printRows(address string) {
	rows, err := query(address, "SELECT id FROM commits", time.Now().Add(5*time.Second))
	must(err)
	fmt.Println(strings.Join(rows, "\n"))
}
