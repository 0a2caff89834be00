// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"satld/internal/host/finding"
	"satld/internal/util/escape"
	"satld/jail"
	"satld/network"
	"satld/traffic/nft"
)

const portsTopic finding.Topic = "ports"

// doctor prints all findings about this host. It returns an error unless all checks ran, and found no more than notes.
func doctor(cfg Config, stdout, _ io.Writer) error {
	if os.Geteuid() != 0 { // look for programs where the daemon will
		if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/local/sbin:/usr/sbin:/sbin"); err != nil {
			return err
		}
	}
	ctx := context.Background()
	return printFindings(stdout, slices.Concat(cfg.checkStart(ctx), cfg.findings(ctx, checkup{
		runtime: jail.Check(ctx, cfg.Runtime), networks: network.Check(ctx, cfg.networks(nil)),
		nft: func() finding.Finding { return nft.Check(ctx) },
	}), checkJailService(ctx, rcSubr)))
}

// checkStart makes the checks that a running daemon has passed, and asks it for what only it knows.
func (c Config) checkStart(ctx context.Context) []finding.Finding {
	if err := c.checkMachine(ctx); err != nil {
		return []finding.Finding{configTopic.Failure(c.file.attribute(err).Error(), "")}
	}
	ports := portsTopic.OK("satld answers on " + c.Socket)
	var member []finding.Finding
	if err := ping(c.Socket); err == nil {
		member = checkCluster(c.Socket)
	} else if errors.Is(err, fs.ErrPermission) {
		ports = portsTopic.Unchecked(errNeedsRoot)
	} else {
		ports = portsTopic.OK("satld does not run, and its ports are free")
		member = checkCertificate(c.StateDir)
		if err := checkAddresses(ctx, c); errors.Is(err, fs.ErrPermission) {
			ports = portsTopic.Unchecked(errNeedsRoot)
		} else if err != nil {
			ports = portsTopic.Failure(err.Error(), "")
		}
	}
	return append([]finding.Finding{ports, configTopic.OK("valid")}, member...)
}

func printFindings(w io.Writer, findings []finding.Finding) error {
	count := make(map[finding.Severity]int)
	for _, f := range findings {
		count[f.Severity]++
		fmt.Fprintf(w, "%-9s  %-13s  %s\n", f.Severity, f.Topic, escape.Line(f.Text))
		if f.Fix != "" {
			fmt.Fprintf(w, "%24s  %s\n", "run:", escape.Line(f.Fix))
		}
	}
	var sums []string
	for _, s := range []finding.Severity{finding.Failure, finding.Warning, finding.Unchecked} {
		if n := count[s]; n > 1 && s != finding.Unchecked {
			sums = append(sums, fmt.Sprintf("%d %ss", n, s))
		} else if n > 0 {
			sums = append(sums, fmt.Sprintf("%d %s", n, s))
		}
	}
	if len(sums) > 0 {
		return errors.New(strings.Join(sums, ", "))
	}
	return nil
}
