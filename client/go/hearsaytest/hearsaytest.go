// Package hearsaytest runs real daemons for tests, without root or configuration.
//
// The daemon is $HEARSAYD, or the hearsayd in $PATH or /usr/sbin. It listens on loopback only, and
// ends with the test, or with this process if that is killed.
package hearsaytest

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"hearsay.invalid/hearsay.git/client/go/hearsay"
)

// A start takes a hundredth of this unless the machine is overloaded.
const patience = 30 * time.Second

// Options configures Start and StartNetwork, and may be nil.
type Options struct {
	// Config is TOML that each host reads, as in hearsay.toml(5).
	Config string
}

// Host is one daemon. Its socket, key and state outlast Stop and Kill.
type Host struct {
	Name   string
	Socket string

	t       testing.TB
	network []*Host
	folder  string
	command *exec.Cmd // nil while it is stopped
}

// Start runs one host in a network of its own.
func Start(t testing.TB, options *Options) *Host {
	t.Helper()
	return StartNetwork(t, 1, options)[0]
}

// StartNetwork runs so many hosts, named host1, host2 and so on, that see each other.
func StartNetwork(t testing.TB, count int, options *Options) []*Host {
	t.Helper()
	parent := os.TempDir() // t.TempDir() is often too long: a socket's path has at most 107 bytes
	if len(parent) > 60 {
		parent = "/tmp"
	}
	root, err := os.MkdirTemp(parent, "hearsay-")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(root) })
	hosts := make([]*Host, count)
	for i := range hosts {
		name := fmt.Sprint("host", i+1)
		folder := filepath.Join(root, name)
		hosts[i] = &Host{Name: name, Socket: folder + "/hearsay.sock", t: t, network: hosts, folder: folder}
		must(t, os.MkdirAll(folder+"/conf.d", 0o700))
		if options != nil {
			must(t, os.WriteFile(folder+"/conf.d/test.toml", []byte(options.Config), 0o600))
		}
		t.Cleanup(hosts[i].Kill)
	}
	for _, host := range hosts {
		host.Start()
	}
	return hosts
}

// Client returns a client of this host that is closed at the end of the test.
func (h *Host) Client() *hearsay.Client {
	h.t.Helper()
	client, err := hearsay.Connect(context.Background(), &hearsay.Options{Socket: h.Socket})
	must(h.t, err)
	h.t.Cleanup(func() { client.Close() })
	return client
}

// Log returns what the daemon has logged, in all its runs.
func (h *Host) Log() string {
	text, _ := os.ReadFile(h.folder + "/log")
	return string(text)
}

// Start runs a stopped host again, and returns when all running hosts see each other.
func (h *Host) Start() {
	h.t.Helper()
	if h.command != nil {
		return
	}
	command := exec.Command(program(), "--dev", "--watch-stdin", "--name", h.Name, "--dir", h.folder)
	if others := h.running(); len(others) > 0 {
		command.Args = append(command.Args, "--join", others[0].Socket)
	}
	log, err := os.OpenFile(h.folder+"/log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	must(h.t, err)
	defer log.Close()
	command.Stderr = log
	_, err = command.StdinPipe() // open until Wait
	must(h.t, err)
	output, err := command.StdoutPipe()
	must(h.t, err)
	if err := command.Start(); err != nil {
		h.t.Fatalf("%v: install hearsay, or set HEARSAYD to the daemon's path", err)
	}
	h.command = command
	defer time.AfterFunc(patience, func() { command.Process.Kill() }).Stop()
	if _, err := bufio.NewReader(output).ReadString('\n'); err != nil {
		h.t.Fatalf("hearsayd --dev did not start:\n%s", h.Log())
	}
	for _, host := range h.running() {
		host.waitUntilJoined()
	}
}

// Stop ends the daemon in order, as for an upgrade.
func (h *Host) Stop() { h.end(syscall.SIGTERM) }

// Kill ends the daemon as a crash would.
func (h *Host) Kill() { h.end(syscall.SIGKILL) }

func (h *Host) end(signal os.Signal) {
	if h.command != nil {
		_ = h.command.Process.Signal(signal)
		_ = h.command.Wait()
		h.command = nil
	}
}

func (h *Host) running() (hosts []*Host) {
	for _, host := range h.network {
		if host.command != nil {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func (h *Host) waitUntilJoined() {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client := h.Client()
	defer client.Close()
	for ; ; time.Sleep(10 * time.Millisecond) {
		var reply struct {
			Members []struct {
				hearsay.Member
				Linked bool
			}
		}
		if err := client.Call(ctx, "members", nil, &reply); err != nil {
			h.t.Fatalf("%s does not see the other hosts: %v\n%s", h.Name, err, h.Log())
		}
		alive, isLinked := map[string]bool{}, false
		for _, member := range reply.Members {
			alive[member.Name] = member.State == "alive"
			isLinked = isLinked || member.Linked
		}
		isJoined := isLinked || len(h.running()) == 1
		for _, host := range h.running() {
			isJoined = isJoined && alive[host.Name]
		}
		if isJoined {
			return
		}
	}
}

func program() string {
	if named := os.Getenv("HEARSAYD"); named != "" {
		return named
	}
	if found, err := exec.LookPath("hearsayd"); err == nil {
		return found
	}
	return "/usr/sbin/hearsayd"
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
