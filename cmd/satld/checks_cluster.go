// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"satld/cluster"
	"satld/internal/host/finding"
)

// These topics also begin the warnings of `docker info`, where `satld doctor` reads them.
const (
	pathTopic   finding.Topic = "data path"
	memberTopic finding.Topic = "membership"
)

// clusterWarnings returns what keeps this node out of its cluster, and its broken data paths to other nodes.
func (d *daemon) clusterWarnings() (lines []string) {
	for _, text := range d.cluster.Load().Problems() {
		lines = append(lines, string(memberTopic)+": "+text)
	}
	for _, text := range d.cluster.Load().PathWarnings() {
		lines = append(lines, string(pathTopic)+": "+text)
	}
	return lines
}

// checkCluster returns the clusterWarnings of a running daemon.
func checkCluster(socket string) (found []finding.Finding) {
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
		for _, topic := range []finding.Topic{memberTopic, pathTopic} {
			if _, text, ok := strings.Cut(line, string(topic)+": "); ok {
				found = append(found, topic.Warning(text, ""))
			}
		}
	}
	return found
}

// checkCertificate finds an expired certificate while no daemon runs.
func checkCertificate(stateDir string) []finding.Finding {
	problem, err := cluster.CertificateProblem(stateDir, time.Now())
	switch {
	case errors.Is(err, fs.ErrPermission):
		return []finding.Finding{memberTopic.Unchecked(errNeedsRoot)}
	case err != nil:
		return []finding.Finding{memberTopic.Unchecked(err)}
	case problem != "":
		return []finding.Finding{memberTopic.Warning(problem, "")}
	}
	return nil
}
