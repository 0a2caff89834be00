// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/textproto"
	"strconv"
)

// redis asks the sentinels for the primary. They are the members that have a quorum.
type redis struct{ client }

func (redis) String() string { return "Redis" }

func sentinelAddr(slot int) string { return fmt.Sprintf("sentinel%d:26379", slot) }

func (r redis) call(ctx context.Context, addr, command string) ([]string, error) {
	conn, err := r.dial(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := fmt.Fprint(conn, command, "\r\n"); err != nil {
		return nil, err
	}
	return readReply(textproto.NewReader(bufio.NewReader(conn)))
}

// readReply returns the values of a reply, with nested arrays flattened. No value may have several lines.
func readReply(from *textproto.Reader) (values []string, err error) {
	kind, err := from.R.ReadByte()
	if err != nil {
		return nil, err
	}
	line, err := from.ReadLine()
	if err != nil {
		return nil, err
	}
	switch kind {
	case '-':
		return nil, fmt.Errorf("redis: %s", line)
	case '$':
		line, err = from.ReadLine()
		return []string{line}, err
	case '*':
		n, err := strconv.Atoi(line)
		for ; n > 0 && err == nil; n-- {
			var more []string
			more, err = readReply(from)
			values = append(values, more...)
		}
		return values, err
	default:
		return []string{line}, nil
	}
}

func (r redis) write(ctx context.Context, n int) error {
	primary, err := r.call(ctx, sentinelAddr(n%members+1), "SENTINEL get-master-addr-by-name main")
	if err != nil {
		return err
	}
	if len(primary) != 2 {
		return fmt.Errorf("the primary is %q", primary)
	}
	_, err = r.call(ctx, net.JoinHostPort(primary[0], primary[1]), fmt.Sprint("SADD numbers ", n))
	return err
}

func (r redis) ping(ctx context.Context, slot int) error {
	_, err := r.call(ctx, sentinelAddr(slot), "PING")
	return err
}

func (r redis) read(ctx context.Context, slot int) ([]string, error) {
	return r.call(ctx, fmt.Sprintf("redis%d:6379", slot), "SMEMBERS numbers")
}

// Each sentinel must reach both replicas and both other sentinels, and know each only once.
func (r redis) canFailOver(ctx context.Context) error {
	for slot := 1; slot <= members; slot++ {
		for list, healthyFlags := range map[string]string{"replicas": "slave", "sentinels": "sentinel"} {
			fields, err := r.call(ctx, sentinelAddr(slot), "SENTINEL "+list+" main")
			if err != nil {
				return err
			}
			healthy, known := 0, 0
			for i := 0; i+1 < len(fields); i += 2 {
				if fields[i] == "flags" {
					known++
				}
				if fields[i] == "flags" && fields[i+1] == healthyFlags {
					healthy++
				}
			}
			if healthy != members-1 || known != healthy {
				return fmt.Errorf("sentinel%d reaches %d %s: %s", slot, healthy, list, fields)
			}
		}
	}
	return nil
}
