// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"strconv"
	"strings"

	"satld/healthcheck/probe"
)

// Detail summarizes the evidence of a failed deploy for its record. It opens
// with the likely cause and a remedy. It is ASCII and contains no address,
// credential or host: it quotes neither the task's answers and output nor the
// path that was asked for.
func Detail(e Evidence) string {
	parts := []string{e.cause()}
	if e.redirected() {
		parts = append(parts, fmt.Sprintf("The last response was a redirect (%d), and the check does not follow it.", e.Last.Status))
	}
	if len(e.ProbeSequence) > 0 {
		runs := make([]string, len(e.ProbeSequence))
		for i, run := range e.ProbeSequence {
			runs[i] = fmt.Sprintf("%s x %d", run.Result, run.Count)
		}
		parts = append(parts, "Probe results, in order: "+strings.Join(runs, ", ")+".")
	}
	if e.EndedEarly {
		parts = append(parts, "The check ended early, because the task itself gave the same client error each time.")
	}
	return strings.Join(parts, " ")
}

// redirected reports whether the last response was a redirect.
func (e Evidence) redirected() bool {
	return e.Last != nil && e.Last.Status >= 300 && e.Last.Status <= 399
}

const notHealth = "The last probe passed: the task did not fail because of its health."

// cause returns the likely cause and a remedy.
func (e Evidence) cause() string {
	switch c := e.Compute; {
	case c != nil && c.OOMKilled && c.NodeShort:
		return "The task was killed because its node was short of memory: reduce what the tasks there use, or add memory."
	case c != nil && c.OOMKilled:
		return "The task ran out of memory and was killed: raise its memory limit, or reduce what it uses."
	case c != nil && c.State == "exited" && c.ExitCode != nil:
		return fmt.Sprintf("The process ended with exit code %d before a probe passed: its log says why.", *c.ExitCode)
	case c != nil && c.State == "exited":
		return "The process ended before a probe passed: its log says why."
	case len(e.ProbeSequence) == 0:
		return "The task ended before its first probe."
	}
	return e.ProbeCause()
}

// ProbeCause returns the likely cause of the last probe's result, and a remedy. There must have been a probe.
func (e Evidence) ProbeCause() string {
	last := e.ProbeSequence[len(e.ProbeSequence)-1].Result
	if code, err := strconv.Atoi(last); err == nil {
		return StatusCause(code)
	}
	if code, ok := strings.CutPrefix(last, "exit "); ok {
		return exitCause(code)
	}
	if cause, ok := causes[last]; ok {
		return cause
	}
	return "The last probe did not pass."
}

// causes are those of outcomes that are neither an HTTP status nor an exit code.
var causes = map[string]string{
	"refused":     "Nothing listens on the probed port: let the application listen on it, on all addresses and not only on its loopback, or probe the port that it listens on.",
	"timed_out":   "No response began in time: the application is not listening yet, or is too busy. Answer the health path at once, without waiting for other services, or allow more time.",
	"reset":       "The application reset the connection before it answered: the process that handles the request may have died, or the port speaks another protocol, such as TLS.",
	"closed":      "The application closed the connection before it answered: the process that handles the request may have died, or the port speaks another protocol, such as TLS.",
	"malformed":   "The answer is malformed: the probed port may speak another protocol than HTTP, or the status file is not two lines with a word and a time.",
	"unreachable": "The task's address could not be reached: its network was gone, or a packet filter in the task blocks the node.",
	"blocked":     "The node's own firewall, such as pf, blocks the probe: run `satld doctor` there for the rule to change.",
	"failed":      "The probe could not be made: the task has no address or root to probe, or the node is out of resources.",
	"connected":   notHealth,

	probe.WrongBody:      "The status of the response passes, but its body does not meet the probe's condition: see the probe's output.",
	probe.NotTLS:         "The probed port does not speak TLS: probe the port that does, or probe without TLS.",
	probe.TLSFailed:      "The TLS handshake fails: the probe needs TLS 1.2 or later, and has no client certificate. Its output says more.",
	probe.UnknownCA:      "The task's certificate is not signed by the probe's CA: let the task send its intermediate certificates, or name the right CA file.",
	probe.WrongName:      "The task's certificate is not for the probe's server name: set a name that the certificate has.",
	probe.CertExpired:    "A certificate has expired or is not valid yet: renew it, or correct the node's clock.",
	probe.InvalidCA:      "The probe's CA file is missing or has no certificate: give its path as the task sees it, such as that of a secret.",
	probe.Serving:        notHealth,
	probe.NotServing:     "The task itself answers the gRPC health check that it is not serving.",
	probe.UnknownService: "The gRPC server has no health status for the probe's service name: set one in the server, or correct the name.",
	probe.Unimplemented:  "The server does not implement grpc.health.v1.Health: register that service, or probe by TCP.",
	probe.NotGRPC:        "The probed port speaks another protocol than gRPC, or expects TLS: see the probe's output.",
	probe.GRPCError:      "The gRPC health check fails with an error: see the probe's output, and exempt the check from authentication.",

	probe.StatusHealthy:    notHealth,
	probe.StatusUnhealthy:  "The task itself says in its status file that it is unhealthy.",
	probe.StatusStale:      "The status file is out of date: the application hangs, or does not write it at least twice a minute, with the current time in seconds.",
	probe.StatusMissing:    "There is no status file: let the application write it at the path in the label, as the task sees it.",
	probe.StatusNotRegular: "The path of the status file is not a regular file: let the application write one.",
}

// StatusCause explains a last response with an HTTP status.
func StatusCause(code int) string {
	switch {
	case code == 200:
		return notHealth
	case code == 404:
		return "No route at the health path: the application answers it with 404. Add the route, or probe a path that exists."
	case code == 403:
		return "The application forbids the request (403): the health path may need credentials or another client address, or be a directory without an index file. Allow the path or add that file, or probe a path that anyone may get."
	case code == 401, code == 407:
		return fmt.Sprintf("The health path asks for credentials (%d): exempt it, or send them in a header of the check.", code)
	case code == 400, code == 421:
		return fmt.Sprintf("The application rejects the request (%d), often because it accepts only certain host names: accept any at the health path, or set the check's Host header. A port that expects TLS also answers so.", code)
	case code == 405:
		return "The health path does not accept GET (405): let it do so."
	case code == 408, code == 425, code == 429:
		return fmt.Sprintf("The application puts the check off (%d): exempt the health path from its limits.", code)
	case code == 503:
		return "The application was not ready until the end (503): find out what it waits for, or allow more time."
	case code == 502, code == 504:
		return fmt.Sprintf("The application answers as a proxy that gets no response from its upstream (%d): its log may say which one.", code)
	case code >= 500:
		return fmt.Sprintf("The application fails at the health path (%d): its log may say why.", code)
	case code >= 400:
		return fmt.Sprintf("The application answers the check with a client error (%d): let the health path answer 200.", code)
	case code >= 300:
		return "The health path redirects: let it answer 200 itself."
	}
	return fmt.Sprintf("The health path answers %d: let it answer 200.", code)
}

// exitCause explains the exit code of a last probe command.
func exitCause(code string) string {
	switch code {
	case "0":
		return notHealth
	case "-1":
		return "The probe command could not run, or exceeded its timeout: the record's last output says which."
	case "126":
		return "The probe command cannot be executed (exit code 126): check its mode and format in the image."
	case "127":
		return "The probe command was not found (exit code 127): it is not in the image, or not in its PATH."
	case "137":
		return "The probe command was killed (exit code 137), perhaps because the task ran out of memory."
	}
	return fmt.Sprintf("The probe command fails with exit code %s: the record's last output says why.", code)
}
