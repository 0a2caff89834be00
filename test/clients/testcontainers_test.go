// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

package clients

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"satld/test/nettest"
)

// testcontainersModule is the last version that supports Debian's dockerd.
const testcontainersModule = "github.com/testcontainers/testcontainers-go@v0.40.0"

// testcontainersTests are its tests of containers, commands, files, logs, mounts
// and networks. The others build images, need real servers or test the library
// alone.
var testcontainersTests = []string{
	"TestContainerReturnItsContainerID", "TestContainerTerminationResetsState", "TestContainerStateAfterTermination",
	"TestTwoContainersExposingTheSamePort", "TestContainerCreation", "TestContainerCreationWithName",
	"TestContainerCreationAndWaitForListeningPortLongEnough", "TestContainerRespondsWithHttp200ForIndex",
	"TestContainerCreationWithVolumeAndFileWritingToIt", "TestContainerWithTmpFs", "TestContainerWithCustomHostname",
	"TestContainerInspect_RawInspectIsCleanedOnStop", "TestDockerContainerCopyFileToContainer", "TestDockerContainerCopyToContainer",
	"TestDockerContainerCopyFileFromContainer", "TestDockerContainerCopyEmptyFileFromContainer", "TestDockerCreateContainerWithFiles",
	"TestDockerContainerResources", "TestContainerCapAdd", "TestContainerWithUserID", "TestContainerWithNoUserID", "TestGetGatewayIP",
	"TestNetworkModeWithContainerReference", "TestDockerProviderFindContainerByName", "TestExecWithOptions",
	"TestExecWithMultiplexedResponse", "TestExecWithNonMultiplexedResponse",
	"TestContainerLogsShouldBeWithoutStreamHeader", "TestContainerLogsTty", "TestCopyFileToContainer", "TestCopyFileToRunningContainer",
	"TestCreateContainerWithVolume", "TestContainerWithHostNetwork", "TestLifecycleHooks", "TestGenericReusableContainer",
	"TestCMD", "TestEntrypoint", "TestWorkingDir",
}

// TestTestcontainers runs basic tests of testcontainers-go.
func TestTestcontainers(t *testing.T) {
	if !*full {
		t.Skip("SKIPPED: needs -full")
	}
	dir := t.TempDir()
	nettest.Must(t, buildTestcontainers(dir))
	runSuite(t, "testcontainers-go", func(t *testing.T, e *engine) outcomes {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer cancel()
		cmd := e.command(ctx, "go", "tool", "test2json", "-t", "./library.test", "-test.v=test2json", "-test.timeout", "15m",
			"-test.run", "^("+strings.Join(testcontainersTests, "|")+")$")
		cmd.Dir = dir
		cmd.Env = append(cmd.Env, "TESTCONTAINERS_RYUK_DISABLED=true", // its image cannot be pulled
			"TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1") // not the default gateway, if the tests run in a container
		out, _ := cmd.CombinedOutput()
		keep(t, e.name+"-testcontainers.log", out)
		results := parseEvents(out)
		for _, test := range testcontainersTests { // a panic ends the remaining tests
			results[test] = cmp.Or(results[test], notRun)
		}
		return results
	})
}

// buildTestcontainers compiles the library's tests, in a copy of its source.
func buildTestcontainers(dir string) error {
	script := `cp -r "$(go mod download -json "$1" | jq -r .Dir)/." "$2" && chmod -R u+w "$2" && cd "$2" && go test -c -o library.test .`
	cmd := append(nettest.Outside(), "bash", "-euo", "pipefail", "-c", script, "build", testcontainersModule, dir)
	build := exec.Command(cmd[0], cmd[1:]...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	build.Stderr = os.Stderr
	return build.Run()
}

// parseEvents returns the results of the tests, without their subtests, from the
// output of `go tool test2json`. The reason is the last line of output before
// the result that names a failure.
func parseEvents(data []byte) outcomes {
	results, reasons := outcomes{}, map[string]string{}
	for line := range bytes.Lines(data) {
		var event struct{ Action, Test, Output string }
		if json.Unmarshal(line, &event) != nil || event.Test == "" {
			continue
		}
		test, _, sub := strings.Cut(event.Test, "/")
		switch event.Action {
		case "output":
			if text := strings.TrimSpace(event.Output); strings.HasPrefix(text, "Error:") || strings.Contains(text, ".go:") {
				reasons[test] = text
			}
		case "pass", "fail", "skip":
			if !sub {
				results[test] = outcome{map[string]result{"pass": passed, "fail": failed, "skip": skipped}[event.Action], reasons[test]}
			}
		}
	}
	return results
}
