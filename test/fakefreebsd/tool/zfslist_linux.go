// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"satld/test/fakefreebsd/world"
)

// poolFree returns the space that is neither taken nor reserved.
func (c *call) poolFree() int64 {
	free := world.PoolSpace - c.w.Knobs.PoolTaken
	for _, d := range c.w.Datasets {
		free -= c.unusedReservation(d)
	}
	return max(free, 0)
}

func (c *call) unusedReservation(d *world.Dataset) int64 {
	reserved, err := strconv.ParseInt(d.Props["refreservation"], 10, 64)
	if err != nil { // it has none
		return 0
	}
	return max(reserved-c.written(d), 0)
}

func zfsList(c *call) error {
	d, err := c.dataset(c.arg["NAME"])
	if err != nil {
		return err
	}
	return c.listDataset(d)
}

func zfsListAll(c *call) error {
	top, err := c.dataset(c.arg["NAME"])
	if err != nil {
		return err
	}
	for _, d := range c.w.Datasets {
		if (d == top || below(d.Name, top.Name)) && strings.Contains(c.arg["TYPES"], typeOf(d)) {
			if err := c.listDataset(d); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *call) listDataset(d *world.Dataset) error {
	var row []string
	for column := range strings.SplitSeq(c.arg["COLUMNS"], ",") {
		value := ""
		switch column {
		case "name":
			value = d.Name
		case "origin":
			value = d.Origin
		case "mounted":
			if !strings.Contains(d.Name, "@") {
				value = map[bool]string{true: "yes", false: "no"}[d.Mounted != ""]
			}
		case "used", "referenced":
			value = strconv.FormatInt(size(c.files(d)), 10)
		case "written":
			value = strconv.FormatInt(c.written(d), 10)
		case "available":
			value = strconv.FormatInt(c.poolFree()+c.unusedReservation(d), 10)
		case "usedbyrefreservation":
			value = strconv.FormatInt(c.unusedReservation(d), 10)
		case "creation":
			value = strconv.FormatInt(d.Created.Unix(), 10)
		case "createtxg":
			value = strconv.FormatInt(d.Created.UnixNano(), 10)
		case "userrefs":
			if typeOf(d) == "snapshot" {
				value = strconv.Itoa(len(d.Holds))
			}
		case "clones":
			value = strings.Join(c.clonesOf(d.Name), ",")
		default:
			native, ok := nativeProperties[column]
			if !ok && !strings.Contains(column, ":") {
				return fmt.Errorf("bad property list: invalid property '%s'", column)
			}
			value = cmp.Or(c.property(d.Name, column), native)
		}
		if value == "" {
			value = "-"
		}
		row = append(row, value)
	}
	c.printf("%s\n", strings.Join(row, "\t"))
	return nil
}

// property returns a property of a dataset or of the next one above that has it.
func (c *call) property(name, property string) string {
	if property == "refquota" || property == "refreservation" { // are not inherited
		return c.w.Dataset(name).Props[property]
	}
	for name, _, _ = strings.Cut(name, "@"); name != "."; name = filepath.Dir(name) {
		if d := c.w.Dataset(name); d != nil && d.Props[property] != "" {
			return d.Props[property]
		}
	}
	return ""
}

func size(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			if info, err := e.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}

func typeOf(d *world.Dataset) string {
	switch {
	case strings.Contains(d.Name, "@"):
		return "snapshot"
	case strings.Contains(d.Name, "#"):
		return "bookmark"
	}
	return "filesystem"
}

// written returns by how much the size of a file system has changed since its last snapshot.
func (c *call) written(d *world.Dataset) int64 {
	n := size(c.files(d))
	if last := c.newestSnapshot(d.Name); last != nil {
		n -= size(c.files(last))
	}
	return max(n, -n)
}

func zfsMountpointSource(c *call) error {
	d, err := c.dataset(c.arg["NAME"])
	if err != nil {
		return err
	}
	source := "local"
	if d.Received {
		source = "received"
	}
	c.printf("%s\n", source)
	return nil
}

func zfsHolds(c *call) error {
	s, err := c.dataset(c.arg["SNAPSHOT"])
	if err != nil {
		return err
	}
	for _, tag := range s.Holds {
		c.printf("%s\t%s\t%s\n", s.Name, tag, s.Created.Format(time.ANSIC))
	}
	return nil
}
