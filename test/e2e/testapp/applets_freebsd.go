// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
)

// applets run instead of the server if the first argument names one. Except for sockets, they stand in for
// busybox's commands, with only the options that the tests use.
var applets = map[string]func(args []string) error{
	"httpd": httpd, "nc": netcat, "nslookup": nslookup, "setsid": setsid, "sha256sum": sha256sum, "sockets": sockets, "wget": wget,
}

var errUsage = errors.New("unsupported arguments")

func init() {
	if len(os.Args) < 2 || applets[os.Args[1]] == nil {
		return
	}
	if err := applets[os.Args[1]](os.Args[2:]); err != nil {
		log.Fatalf("%s: %v", os.Args[1:], err)
	}
	os.Exit(0)
}

// sockets answers each address family and socket type on its standard input, a unix socket, with such a socket.
func sockets([]string) error {
	for request := make([]byte, 2); ; {
		if _, err := io.ReadFull(os.Stdin, request); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		fd, err := syscall.Socket(int(request[0]), int(request[1])|syscall.SOCK_NONBLOCK, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(syscall.Sendmsg(0, []byte{0}, syscall.UnixRights(fd), nil, 0), syscall.Close(fd)); err != nil {
			return err
		}
	}
}

// httpd is `httpd -p PORT`. It returns when a server listens in the background.
func httpd(args []string) error {
	if len(args) != 2 || args[0] != "-p" {
		return errUsage
	}
	if err := exec.Command(os.Args[0], "-root", ".", "-addr", ":"+args[1]).Start(); err != nil {
		return err
	}
	for start := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		conn, err := net.Dial("tcp", "127.0.0.1:"+args[1])
		if err == nil {
			return conn.Close()
		}
		if time.Since(start) > time.Minute {
			return err
		}
	}
}

// netcat is `nc HOST PORT` or `nc -ll -p PORT -e COMMAND...`.
func netcat(args []string) error {
	if len(args) > 4 && args[0] == "-ll" {
		return serveCommand(args[2], args[4:])
	}
	if len(args) != 2 {
		return errUsage
	}
	conn, err := net.Dial("tcp", net.JoinHostPort(args[0], args[1]))
	if err != nil {
		return err
	}
	go io.Copy(conn, os.Stdin) // a broken connection also ends the other direction
	_, err = io.Copy(os.Stdout, conn)
	return err
}

func serveCommand(port string, argv []string) error {
	l, err := net.Listen("tcp", ":"+port)
	if err != nil {
		return err
	}
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			cmd := exec.Command(argv[0], argv[1:]...)
			cmd.Stdin, cmd.Stdout = conn, conn
			if err := cmd.Run(); err != nil {
				log.Print(err)
			}
		}()
	}
}

// nslookup is `nslookup [-type=TYPE] NAME`.
func nslookup(args []string) error {
	flags := flag.NewFlagSet("nslookup", flag.ExitOnError)
	types := flags.String("type", "a,aaaa", "types of records")
	if err := flags.Parse(args); err != nil || flags.NArg() != 1 {
		return errUsage
	}
	conf, err := dns.ClientConfigFromFile("/etc/resolv.conf")
	if err != nil {
		return err
	}
	name, server := flags.Arg(0), net.JoinHostPort(conf.Servers[0], conf.Port)
	fmt.Printf("Server:\t\t%s\nAddress:\t%s\n\n", conf.Servers[0], server)
	client := dns.Client{Timeout: 5 * time.Second}
	for kind := range strings.SplitSeq(strings.ToUpper(*types), ",") {
		reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(dns.Fqdn(name), dns.StringToType[kind]), server)
		if err != nil {
			return err
		}
		if reply.Rcode != dns.RcodeSuccess {
			fmt.Printf("** server can't find %s: %s\n", name, dns.RcodeToString[reply.Rcode])
			return errors.New("no answer")
		}
		for _, record := range reply.Answer {
			fmt.Printf("Name:\t%s\nAddress: %s\n", name, dns.Field(record, 1))
		}
	}
	return nil
}

// setsid is `setsid COMMAND...`.
func setsid(args []string) error {
	if _, err := syscall.Setsid(); err != nil {
		return err
	}
	return syscall.Exec("/bin/env", append([]string{"env"}, args...), os.Environ())
}

// sha256sum is `sha256sum FILE`.
func sha256sum(args []string) error {
	if len(args) != 1 {
		return errUsage
	}
	data, err := os.ReadFile(args[0])
	if err == nil {
		fmt.Printf("%x  %s\n", sha256.Sum256(data), args[0])
	}
	return err
}

// wget is `wget -qO- URL` or `wget -qO /dev/null URL`.
func wget(args []string) error {
	var out io.Writer
	switch {
	case len(args) == 2 && args[0] == "-qO-":
		out = os.Stdout
	case len(args) == 3 && args[0] == "-qO" && args[1] == os.DevNull:
		out = io.Discard
	default:
		return errUsage
	}
	resp, err := http.Get("http://" + strings.TrimPrefix(args[len(args)-1], "http://"))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	_, err = io.Copy(out, resp.Body)
	return err
}
