// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A pair is the project in testdata/pair.yaml on one node.
type pair struct{ *harness.Daemon }

func deployPair(t *testing.T, flags string) pair {
	harness.Parallel(t)
	archive, err := harness.ReplicatedImage()
	harness.SkipWithoutPackages(t, err)
	p := pair{harness.NewSite(t, 1).Nodes[0]}
	p.Docker("load", "-q", "-i", archive)
	p.ExpectSatl(0, "", "compose -f testdata/pair.yaml up -d "+flags)
	p.awaitRoles("one", "two")
	return p
}

func (p pair) container(service string) string { return p.ContainersBySlot("pair_"+service, 1)[1] }

func (p pair) address(service string) string {
	return p.Docker("inspect", "-f", "{{.NetworkSettings.Networks.pair_default.IPAddress}}", p.container(service))
}

// watched returns the address and the flags of each server in an answer of Sentinel. Sentinel names a replica by its
// address, and lists one whose name it could not resolve as ":6379", which it later finds a second time.
func (p pair) watched(command string) (servers []string) {
	key := map[string]string{"master": "ip", "replicas": "name"}[command]
	fields := strings.Split(p.Docker("exec", p.container("watch"), "redis-cli", "-p", "26379", "sentinel", command, "main"), "\n")
	for i := 0; i+1 < len(fields); i += 2 {
		switch fields[i] {
		case key:
			servers = append(servers, strings.TrimSuffix(fields[i+1], ":6379"))
		case "flags":
			servers[len(servers)-1] += " " + fields[i+1]
		}
	}
	return servers
}

// awaitRoles waits until Sentinel knows each server once, by its own address, and the replica follows the primary.
func (p pair) awaitRoles(primary, replica string) {
	p.T.Helper()
	await(p.T, primary+" is the primary of "+replica, func(context.Context) error {
		got, want := append(p.watched("master"), p.watched("replicas")...), []string{p.address(primary) + " master", p.address(replica) + " slave"}
		if !slices.Equal(got, want) {
			return fmt.Errorf("the servers are %q, want %q", got, want)
		}
		if role := p.Docker("exec", p.container(replica), "redis-cli", "role"); !strings.Contains(role, "connected") {
			return fmt.Errorf("the replica has the role %q", role)
		}
		return nil
	})
}

// failOver freezes the primary until its replica has taken over.
func (p pair) failOver(from, to string) {
	p.T.Helper()
	frozen, want := p.container(from), []string{p.address(to) + " master"}
	p.Docker("pause", frozen)
	harness.Eventually(p.T, time.Minute, to+" takes over", func() bool { return slices.Equal(p.watched("master"), want) })
	p.Docker("unpause", frozen)
	p.awaitRoles(to, from)
}

func TestSentinelFailsOverAfterACrash(t *testing.T) {
	p := deployPair(t, "")
	crashed, addr := p.container("two"), p.address("two")
	p.Docker("exec", "-d", crashed, "redis-cli", "shutdown", "nosave")
	harness.Eventually(t, time.Minute, "a new task follows", func() bool { return p.container("two") != crashed })
	if got := p.address("two"); got != addr {
		t.Errorf("the address is %s, want %s", got, addr)
	}
	p.awaitRoles("one", "two")
	p.failOver("one", "two")
}

func TestSentinelKnowsAReplacedServerOnce(t *testing.T) {
	p := deployPair(t, "--preset none")
	addr := p.address("two")
	for cause, replace := range map[string]func(container string){
		"an update": func(string) { p.Docker("service", "update", "-d", "--force", "pair_two") },
		"a crash":   func(container string) { p.Docker("exec", "-d", container, "redis-cli", "shutdown", "nosave") },
	} {
		old := p.container("two")
		replace(old)
		harness.Eventually(t, time.Minute, "a new task follows "+cause, func() bool { return p.container("two") != old })
		if got := p.address("two"); got != addr {
			t.Errorf("after %s, the address is %s, want %s", cause, got, addr)
		}
	}
	p.awaitRoles("one", "two")
	p.failOver("one", "two")
}
