// SPDX-License-Identifier: BSD-2-Clause

package oom

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// Scores are thousandths of the node's memory that the kernel adds to the size of a process: see proc_pid_oom_score_adj(5).
const (
	protectedScore = -999 // with -1000, the kernel would panic if satld itself took all memory
	maxScore       = 1000
	taskMargin     = 500 // tasks go first unless satld takes half of the memory
)

// Protect makes the kernel kill this process last. Its children inherit that, so tasks need SetScore.
// It fails without CAP_SYS_RESOURCE, as in an unprivileged container.
func Protect() error {
	own, err := ownScore()
	if err != nil || own <= protectedScore {
		return err
	}
	return SetScore(os.Getpid(), protectedScore)
}

// TaskScore returns the oom_score_adj of containers that set none. It is 0 if this process is protected,
// and otherwise higher, which needs no privilege.
func TaskScore() (int, error) {
	own, err := ownScore()
	return min(max(own+taskMargin, 0), maxScore), err
}

// Expose takes the inherited protection from a child.
func Expose(pid int) error {
	score, err := TaskScore()
	if err != nil {
		return err
	}
	return SetScore(pid, score)
}

// SetScore sets the oom_score_adj of a process, unless that has ended.
func SetScore(pid, score int) error {
	err := os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte(strconv.Itoa(score)), 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}

func ownScore() (int, error) {
	text, err := os.ReadFile("/proc/self/oom_score_adj")
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}
