// SPDX-License-Identifier: BSD-2-Clause

// Package unixsock opens unix sockets in directories whose paths may be too long for a socket address.
package unixsock
