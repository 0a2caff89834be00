// SPDX-License-Identifier: BSD-2-Clause

package resources

import "context"

type withoutNetworks struct{}

// WithoutNetworks returns a context in which a container's statistics may lack the counters of its
// interfaces. For a jail, they cost a process.
func WithoutNetworks(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutNetworks{}, true)
}

// WantsNetworks reports whether ctx does not come from WithoutNetworks.
func WantsNetworks(ctx context.Context) bool { return ctx.Value(withoutNetworks{}) == nil }
