// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"satld/internal/host/hostdir"
)

const (
	// maxSurvey bounds the sources in a report or an answer, in bytes.
	maxSurvey = 192 << 10
	// sourceOverhead is what a report has for each source beside its path, and taskOverhead for each writer.
	sourceOverhead, taskOverhead = 64, 28
)

// Binds has the bind mounts of this node's tasks. *executor.Executor implements it.
type Binds interface {
	// BindSources returns the sources that may have data, each with the IDs of the tasks that can have written to it.
	BindSources() map[string][]string
}

// Survey is the part of a Report that describes the sources of bind mounts.
type Survey struct {
	Boot    string // identifies the machine and its last boot; "" if unknown
	Sources []Source
}

// Source is a path in a Survey.
type Source struct {
	Path string
	hostdir.Info
	Writers []string `json:",omitempty"` // tasks, by ID
}

func (s Source) size() int {
	return len(s.Path) + len(s.Mount) + len(s.Digest) + sourceOverhead + taskOverhead*len(s.Writers)
}

func (s Source) equal(o Source) bool {
	return s.Path == o.Path && s.Info == o.Info && slices.Equal(s.Writers, o.Writers)
}

// surveyor describes the paths that this node's tasks mount, and those that the leader asks about.
type surveyor struct {
	binds     Binds
	boot      string
	log       *slog.Logger
	inspector hostdir.Inspector

	asked     []string // in the leader's last answer
	known     []Source // by the leader
	truncated bool
}

func (s *surveyor) survey(ctx context.Context) *Survey {
	writers := s.binds.BindSources()
	paths := slices.Sorted(maps.Keys(writers))
	for _, p := range s.asked {
		if _, mounted := writers[p]; !mounted {
			paths = append(paths, p)
		}
	}
	found := s.inspector.Survey(ctx, paths)
	out, size := &Survey{Boot: s.boot}, 0
	for _, p := range paths {
		source := Source{p, found[p], slices.Sorted(slices.Values(writers[p]))}
		if size += source.size(); size > maxSurvey {
			break
		}
		out.Sources = append(out.Sources, source)
	}
	if size > maxSurvey && !s.truncated {
		s.log.Warn("too many sources of bind mounts: tasks may not return to some directories", "reported", len(out.Sources))
	}
	s.truncated = size > maxSurvey
	return out
}
