package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	programs  = "/usr/lib/postgresql/15/bin/"
	data      = "/data/postgres"
	user      = 999
	heartbeat = 200 * time.Millisecond
)

func postgresCommand(program string, args ...string) *exec.Cmd {
	command := exec.Command(programs+program, args...)
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	return command
}

func createDatabase() {
	partial := data + ".new"
	must(os.RemoveAll(partial))
	must(os.Mkdir(partial, 0o700))
	must(os.Chown(partial, user, user))
	must(postgresCommand("initdb", "--no-sync", "--no-locale", "--auth=trust", partial).Run())
	must(os.WriteFile(partial+"/pg_hba.conf", []byte("host all all all trust\n"), 0o600))
	create := postgresCommand("postgres", "--single", "-D", partial, "postgres")
	create.Stdin = strings.NewReader("CREATE TABLE commits (id bigint PRIMARY KEY)\n")
	must(create.Run())
	must(os.Rename(partial, data))
}

// runPostgres appends "NAME WRITER TIME" to /data/heartbeats while the server runs. PostgreSQL's own lock file does not
// stop a second server, because each container has its own process IDs and shared memory.
func runPostgres(name string) {
	if _, err := os.Stat(data); os.IsNotExist(err) {
		createDatabase()
	}
	server := postgresCommand("postgres", "-D", data, "--listen_addresses=*", "--unix_socket_directories=",
		"--shared_buffers=16MB", "--jit=off")
	must(server.Start())
	go func() {
		waitForSigterm()
		must(server.Process.Signal(syscall.SIGINT)) // fast shutdown, as in the official image
	}()
	go func() {
		file, writer := openRecords("/data/heartbeats"), fmt.Sprintf("%s/%d", os.Getenv("HOSTNAME"), time.Now().UnixMilli())
		for ; ; time.Sleep(heartbeat) {
			_, err := fmt.Fprintf(file, "%s %s %.3f\n", name, writer, seconds(time.Now()))
			must(err)
		}
	}()
	must(server.Wait())
}
