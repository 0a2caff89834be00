// SPDX-License-Identifier: BSD-2-Clause

package fixedaddr

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, c := range []struct{ option, value, name string }{
		{OptionIPv4, "192.0.2.50", "192.0.2.50"},
		{OptionIPv4, "192.0.2.50/24", ""},
		{OptionIPv4, "2001:db8::50", ""},
		{OptionIPv4, "", ""},
		{OptionIPv6, "2001:DB8:0::50", "2001:db8::50"},
		{OptionIPv6, "::ffff:192.0.2.50", ""},
		{OptionIPv6, "fe80::1%em0", ""},
		{OptionMAC, "02-00-00-00-00-AB", "02:00:00:00:00:ab"},
		{OptionMAC, "01:00:5e:00:00:01", ""},
		{OptionMAC, "00:00:00:00:00:00", ""},
		{OptionMAC, "02:00:00:00:00:00:00:01", ""},
	} {
		got, err := Parse(map[string]string{c.option: c.value})
		if got.Name() != c.name || (err == nil) != (c.name != "") || err != nil && !strings.Contains(err.Error(), c.option) {
			t.Errorf("%s=%s: %q, %v; want %q", c.option, c.value, got.Name(), err, c.name)
		}
		if IsName(got.Name()) != (c.name != "") {
			t.Errorf("IsName(%q) is wrong", got.Name())
		}
	}
}

func TestShared(t *testing.T) {
	a := Of(map[string]string{OptionIPv4: "192.0.2.50", OptionMAC: "02:00:00:00:00:50"})
	for want, other := range map[string]map[string]string{
		"":                  {OptionIPv4: "192.0.2.51"},
		"192.0.2.50":        {OptionIPv4: "192.0.2.50"},
		"02:00:00:00:00:50": {OptionIPv4: "192.0.2.51", OptionMAC: "02-00-00-00-00-50"},
	} {
		if got := a.Shared(Of(other)); got != want {
			t.Errorf("%v: %q, want %q", other, got, want)
		}
	}
}
