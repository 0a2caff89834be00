// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"satld/internal/finding"
)

// pathTopic also begins the warnings of `docker info` about data paths, where `satld doctor` reads them.
const pathTopic finding.Topic = "data path"

// pathWarnings returns a warning for each broken data path to other nodes.
func (d *daemon) pathWarnings() (lines []string) {
	for _, text := range d.cluster.Load().PathWarnings() {
		lines = append(lines, string(pathTopic)+": "+text)
	}
	return lines
}

// checkPaths returns the broken data paths that a running daemon has found.
func checkPaths(socket string) (found []finding.Finding) {
	var info struct{ Warnings []string }
	resp, err := socketClient(socket, pingTimeout).Get("http://satld/info")
	if err == nil {
		defer resp.Body.Close()
		if err = json.NewDecoder(resp.Body).Decode(&info); resp.StatusCode != http.StatusOK {
			err = errors.New(resp.Status)
		}
	}
	if err != nil {
		return []finding.Finding{pathTopic.Unchecked(fmt.Errorf("read the daemon's warnings: %w", err))}
	}
	for _, line := range info.Warnings {
		if _, text, ok := strings.Cut(line, string(pathTopic)+": "); ok {
			found = append(found, pathTopic.Warning(text, ""))
		}
	}
	return found
}
