// SPDX-License-Identifier: BSD-2-Clause

package pathprobe

import (
	"net"
	"net/netip"
	"testing"

	"golang.org/x/net/bpf"

	"satld/internal/model/datapath"
)

// If packets pass in one direction only, the other node's probes arrive. They are no answers.
func TestOnlyAnswersPass(t *testing.T) {
	filter, err := bpf.NewVM(answers)
	if err != nil {
		t.Fatal(err)
	}
	other := Tunnel{Addr: netip.MustParseAddr("10.0.0.2"), MTU: 1450, MAC: func(netip.Addr) net.HardwareAddr { return make([]byte, 6) }}
	for _, form := range []datapath.Form{datapath.LargeEcho, datapath.SmallEcho, datapath.SYN} {
		frame := other.frame(datapath.Probe{Target: datapath.Target{Addr: netip.MustParseAddr("10.0.0.3")}, Form: form})
		expect := func(what string, want int) {
			t.Helper()
			if n, err := filter.Run(frame); n != want || err != nil {
				t.Errorf("form %d, %s: %d bytes pass, %v", form, what, n, err)
			}
		}
		expect("the probe", 0)
		if form == datapath.SYN {
			frame[transportAt+13] = ack
		} else {
			frame[transportAt] = 0
		}
		expect("an answer", answerSize)
		if from, got := answered(frame); from != other.Addr || got != form {
			t.Errorf("form %d: an answer of %s to form %d", form, from, got)
		}
		frame[ipAt+7] = 1
		expect("a later fragment", 0)
		frame[ipAt+7], frame[transportAt+1], frame[transportAt+4] = 0, 80, 0
		expect("other traffic", 0)
	}
}
