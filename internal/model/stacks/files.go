// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"slices"

	"satld/internal/store/limits"
)

// File is a Compose file that has deployed a stack. By these, clients tell projects with the same name apart.
type File struct {
	Path     string   // on the client's machine
	Services []string `json:",omitempty"` // those that it was the last to write
}

// noteFile records which file has written services. path is "" if the client has named none.
func (s ledger) noteFile(path string, written []string) {
	for i, f := range s.Files {
		s.Files[i].Services = slices.DeleteFunc(f.Services, func(name string) bool { return slices.Contains(written, name) })
	}
	if path == "" {
		return
	}
	if i := slices.IndexFunc(s.Files, func(f File) bool { return f.Path == path }); i >= 0 {
		written = union(written, s.Files[i].Services)
		s.Files = slices.Delete(s.Files, i, i+1)
	}
	latest := File{Path: path}
	for _, name := range written {
		if _, exists := s.live[name]; exists {
			latest.Services = append(latest.Services, name)
		}
	}
	s.Files = append(s.Files, latest)
	s.Files = s.Files[max(0, len(s.Files)-limits.StackReleases):]
}
