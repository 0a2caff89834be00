// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

type patroni struct {
	client
	url      string // the guide's, which finds the primary
	password string
}

func (patroni) String() string { return "Patroni" }

// query returns the first column of a statement's result.
func (p patroni) query(ctx context.Context, url, sql string) (column []string, err error) {
	config, err := pgconn.ParseConfig(url + "&sslmode=disable")
	if err != nil {
		return nil, err
	}
	config.Password, config.LookupFunc, config.DialFunc = p.password, p.lookup, p.dial
	conn, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, sql).ReadAll()
	if err != nil {
		return nil, err
	}
	for _, row := range results[0].Rows {
		column = append(column, string(row[0]))
	}
	return column, nil
}

func memberURL(slot int) string { return fmt.Sprintf("postgresql://pg%d/postgres?user=postgres", slot) }

func (p patroni) write(ctx context.Context, n int) error {
	_, err := p.query(ctx, p.url, fmt.Sprintf("CREATE TABLE IF NOT EXISTS numbers (n int); INSERT INTO numbers VALUES (%d)", n))
	return err
}

func (p patroni) ping(ctx context.Context, slot int) error {
	_, err := p.query(ctx, memberURL(slot), "SELECT 1")
	return err
}

func (p patroni) read(ctx context.Context, slot int) ([]string, error) {
	return p.query(ctx, memberURL(slot), "SELECT n FROM numbers")
}

func (p patroni) canFailOver(ctx context.Context) error {
	// Until Patroni has chosen one, the setting is "*".
	standbys, err := p.query(ctx, p.url, `SELECT application_name FROM pg_stat_replication
		WHERE sync_state = 'sync' AND application_name = current_setting('synchronous_standby_names')`)
	if err == nil && len(standbys) == 0 {
		return errors.New("the primary has no synchronous standby")
	}
	return err
}
