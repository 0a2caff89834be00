// SPDX-License-Identifier: BSD-2-Clause

package meter

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"satld/internal/host/command"
	"satld/internal/model/diskspace"
)

// dataset is the space of a ZFS dataset, in bytes.
type dataset struct {
	name            string
	used, available int64
	quota, refquota int64 // 0 without one
	reservation     int64 // likewise; what it exceeds used by counts only in the parent

	data, snapshots, reserved int64 // parts of used
}

// charged returns how much of its parent's space a dataset takes.
func (d dataset) charged() int64 { return max(d.used, d.reservation) }

// listTimeout limits a call of zfs(8). A full pool answers late.
const listTimeout = 30 * time.Second

const datasetColumns = "name,used,available,quota,refquota,usedbydataset,usedbysnapshots,usedbyrefreservation,reservation"

// listDatasets returns at least one dataset, parents first.
func listDatasets(ctx context.Context, run command.Runner, args ...string) (list []dataset, err error) {
	argv := append([]string{"zfs", "list", "-Hp", "-t", "filesystem,volume", "-o", datasetColumns}, args...)
	out, err := run(ctx, command.Command{Argv: argv, Timeout: listTimeout})
	if err != nil {
		return nil, err
	}
	for line := range strings.SplitSeq(strings.TrimSpace(out), "\n") {
		values := strings.Split(line, "\t")
		d := dataset{name: values[0]}
		fields := []*int64{&d.used, &d.available, &d.quota, &d.refquota, &d.data, &d.snapshots, &d.reserved, &d.reservation}
		if len(values) != 1+len(fields) {
			return nil, fmt.Errorf("zfs list printed %d columns: %q", len(values), line)
		}
		for i, value := range values[1:] {
			if value == "-" { // a zvol has no quotas
				continue
			}
			if *fields[i], err = strconv.ParseInt(value, 10, 64); err != nil {
				return nil, fmt.Errorf("read the space of dataset %s: %w", d.name, err)
			}
		}
		list = append(list, d)
	}
	return list, nil
}

// lineage has the datasets from a pool's top down to the one of a directory.
type lineage []dataset

func readLineage(ctx context.Context, run command.Runner, dir string) (lineage, error) {
	own, err := listDatasets(ctx, run, dir)
	if err != nil || !strings.Contains(own[0].name, "/") {
		return own, err
	}
	var names []string
	for name := path.Dir(own[0].name); name != "."; name = path.Dir(name) {
		names = append(names, name)
	}
	above, err := listDatasets(ctx, run, names...)
	return append(above, own[0]), err
}

// apply turns the result of statfs(2) into the space of the pool, or of the quota that leaves less.
func (l lineage) apply(u diskspace.Usage) diskspace.Usage {
	if len(l) == 0 {
		return u
	}
	top, own := l[0], l[len(l)-1]
	name, size, left := top.name, top.used+top.available, top.available
	for _, d := range l {
		if d != top {
			left += d.charged() - d.used // only it and its children can use that
		}
		if d.quota > 0 && d.quota-d.used <= left {
			name, size, left = d.name, d.quota, d.quota-d.used
		}
	}
	u.Pooled = false
	if own.refquota > 0 && own.refquota-own.data <= left+own.reserved {
		return u // statfs(2) knows this limit
	}
	u.Reserved = min(own.reserved, u.Free)
	u.Size, u.Free, u.Snapshots, u.Pool.Name = size, u.Free-u.Reserved, own.snapshots, name
	return u
}
