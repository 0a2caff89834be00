// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"os"
	"path"
	"strings"
	"sync"
	"unicode"

	"satld/internal/host/finding"
	"satld/internal/host/oom"
	"satld/internal/host/platform"
)

const memoryTopic finding.Topic = "memory"

// protect protects this process from the OOM killer, and returns whether that has worked. satld runs either way,
// and the daemon and `satld doctor` report the finding.
var protect = sync.OnceValue(func() finding.Finding {
	if os.Geteuid() != 0 {
		return memoryTopic.Unchecked(errNeedsRoot)
	}
	err := oom.Protect()
	if err == nil {
		return memoryTopic.OK("satld is protected from the OOM killer")
	}
	remedy := "give all services memory limits"
	if platform.OS == "linux" {
		remedy = "containers get a higher oom_score_adj instead, so that they go first"
	}
	return memoryTopic.Note(fmt.Sprintf("satld cannot protect itself from the OOM killer (%v): %s", err, remedy), "")
})

func (c Config) checkCgroupParent() error {
	switch {
	case c.CgroupParent == "":
	case platform.OS != "linux":
		return invalid("cgroup-parent", c.CgroupParent, "is for Linux only")
	case !path.IsAbs(c.CgroupParent), strings.ContainsFunc(c.CgroupParent, unicode.IsControl):
		return invalid("cgroup-parent", c.CgroupParent, "must be a path from the root of the cgroup hierarchy, such as /satl")
	}
	return nil
}
