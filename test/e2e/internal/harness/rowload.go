// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"satld/test/testutil"
)

// RowLoad inserts the numbers 1, 2, 3 ... into a table of PostgreSQL through a published port,
// each in its own transaction, and remembers which of them the server has confirmed. A number
// whose outcome is unknown is not sent again.
type RowLoad struct {
	t      *testing.T
	config *pgconn.Config

	mu        sync.Mutex
	sent      int
	confirmed []int
	lastErr   error // of the latest attempt
}

const createTable = "CREATE TABLE numbers (n int PRIMARY KEY)"

// undefinedTable is PostgreSQL's error code for a table that does not exist.
const undefinedTable = "42P01"

// StartRowLoad starts the load on a port of the site's first node. If that fails, a connection tries the other ports.
func (s *Site) StartRowLoad(password string, port uint16, otherPorts ...uint16) *RowLoad {
	s.T.Helper()
	config, err := pgconn.ParseConfig(fmt.Sprintf("host=%s port=%d user=postgres sslmode=disable connect_timeout=5 password=%s", s.Addr(0), port, password))
	if err != nil {
		s.T.Fatal(err)
	}
	for _, other := range otherPorts {
		config.Fallbacks = append(config.Fallbacks, &pgconn.FallbackConfig{Host: config.Host, Port: other})
	}
	config.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		return DialIn(ctx, s.ClientNS(), network, addr)
	}
	l := &RowLoad{t: s.T, config: config}
	l.Query(createTable)
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		l.run(ctx)
	}()
	s.T.Cleanup(func() {
		if err := l.err(); err != nil && s.T.Failed() {
			s.T.Logf("the last insert: %v", err)
		}
		stop()
		<-ended
	})
	return l
}

// StartOver continues in a database that was emptied on purpose. It fails the test if the table is still there.
func (l *RowLoad) StartOver() {
	l.t.Helper()
	l.mu.Lock()
	l.confirmed = nil
	l.mu.Unlock()
	l.Query(createTable)
	Eventually(l.t, time.Minute, "the new table has a row", func() bool { return l.err() == nil })
}

// run inserts numbers until ctx ends. After an error it connects again.
func (l *RowLoad) run(ctx context.Context) {
	var conn *pgconn.PgConn
	for ; ctx.Err() == nil; time.Sleep(30 * time.Millisecond) {
		conn = l.insert(ctx, conn)
	}
	if conn != nil {
		_ = conn.Close(context.Background())
	}
}

// insert inserts the next number. It returns the connection for the next one, or nil after an
// error.
func (l *RowLoad) insert(ctx context.Context, conn *pgconn.PgConn) *pgconn.PgConn {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var err error
	if conn == nil {
		conn, err = pgconn.ConnectConfig(ctx, l.config)
	}
	n := 0
	if err == nil {
		l.mu.Lock()
		l.sent++
		n = l.sent
		l.mu.Unlock()
		_, err = conn.Exec(ctx, "INSERT INTO numbers VALUES ("+strconv.Itoa(n)+")").ReadAll()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastErr = err
	if err != nil {
		if conn != nil {
			_ = conn.Close(ctx)
		}
		return nil
	}
	l.confirmed = append(l.confirmed, n)
	return conn
}

// Query runs a statement on a connection of its own, and returns the first column as numbers.
func (l *RowLoad) Query(sql string) (out []int) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), testutil.Scaled(time.Minute))
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, l.config)
	if err != nil {
		l.t.Fatal(err)
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		l.t.Fatalf("%s: %v", sql, err)
	}
	for _, row := range results[0].Rows {
		n, err := strconv.Atoi(string(row[0]))
		if err != nil {
			l.t.Fatal(err)
		}
		out = append(out, n)
	}
	return out
}

// Position returns the last number that was sent, and the last confirmed one.
func (l *RowLoad) Position() (sent, confirmed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.confirmed) > 0 {
		confirmed = l.confirmed[len(l.confirmed)-1]
	}
	return l.sent, confirmed
}

// err returns the error of the latest attempt.
func (l *RowLoad) err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastErr
}

// More waits until more rows are confirmed.
func (l *RowLoad) More(after string) {
	l.t.Helper()
	sent, _ := l.Position()
	Eventually(l.t, time.Minute, "more rows are confirmed after "+after, func() bool {
		_, confirmed := l.Position()
		var refusal *pgconn.PgError
		if errors.As(l.err(), &refusal) && refusal.Code == undefinedTable {
			l.t.Fatalf("all confirmed rows up to %d are lost after %s: %v", confirmed, after, refusal)
		}
		return confirmed > sent+20
	})
}

// missing returns the confirmed rows that the table does not have.
func (l *RowLoad) missing() []int {
	l.t.Helper()
	l.mu.Lock()
	list := slices.Clone(l.confirmed)
	l.mu.Unlock()
	rows := map[int]bool{}
	for _, n := range l.Query("SELECT n FROM numbers") {
		rows[n] = true
	}
	return slices.DeleteFunc(list, func(n int) bool { return rows[n] })
}

// Check waits until more rows are confirmed, and fails the test if a confirmed one is missing.
func (l *RowLoad) Check(after string) {
	l.t.Helper()
	l.More(after)
	if lost := l.missing(); len(lost) > 0 {
		l.t.Fatalf("%d confirmed rows are lost after %s, the first is %d", len(lost), after, lost[0])
	}
	_, confirmed := l.Position()
	l.t.Logf("%d rows, and none is lost after %s", confirmed, after)
}

// RolledBack checks the table after a rollback to a snapshot. The snapshot was taken after before
// was confirmed, and before any number greater than after was sent. The table must be as it was at
// one moment in between, except for new rows.
func (l *RowLoad) RolledBack(before, after int) {
	l.t.Helper()
	l.More("the rollback")
	lost := l.missing()
	if len(lost) == 0 {
		l.t.Fatal("the rollback removed no rows")
	}
	first, last := lost[0], lost[len(lost)-1]
	l.mu.Lock()
	defer l.mu.Unlock()
	from := slices.Index(l.confirmed, first)
	if between := l.confirmed[from : slices.Index(l.confirmed, last)+1]; !slices.Equal(between, lost) || first <= before || last <= after ||
		slices.ContainsFunc(l.confirmed[:from], func(n int) bool { return n > after }) {
		l.t.Fatalf("after a rollback to a snapshot between rows %d and %d, these rows are missing: %v", before, after, lost)
	}
	l.confirmed = slices.DeleteFunc(l.confirmed, func(n int) bool { return n >= first && n <= last })
}
