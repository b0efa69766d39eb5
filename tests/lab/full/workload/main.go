// Program workload runs in the pods of the test workload (tests/e2e/harness/workload.yaml).
//
//	workload postgres NAME       run PostgreSQL on /data, and record heartbeats there
//	workload web SECONDS         answer HTTP requests after this delay
//	workload job                 run until it is stopped, then fail
//	workload client EVERY URL... send requests to postgres://NAME and http://NAME, and record the results
//	workload rows ADDRESS        print the commits that a database contains
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func seconds(at time.Time) float64 { return float64(at.UnixMicro()) / 1e6 }

func openRecords(path string) *os.File {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	must(err)
	return file
}

func waitForSigterm() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	<-signals
}

func serveWeb(delay string) {
	count, err := strconv.Atoi(delay)
	must(err)
	time.AfterFunc(time.Duration(count)*time.Second, func() {
		must(http.ListenAndServe(":80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintln(w, os.Getenv("HOSTNAME"))
		})))
	})
	waitForSigterm()
}

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "postgres":
		runPostgres(args[1])
	case len(args) == 2 && args[0] == "web":
		serveWeb(args[1])
	case len(args) == 1 && args[0] == "job":
		waitForSigterm()
		log.Fatal("stopped before the job was done")
	case len(args) > 1 && args[0] == "client":
		runClient(args[1], args[2:])
	case len(args) == 2 && args[0] == "rows":
		printRows(args[1])
	default:
		log.Fatal("usage: workload postgres NAME | web SECONDS | job | client EVERY URL... | rows ADDRESS")
	}
}
