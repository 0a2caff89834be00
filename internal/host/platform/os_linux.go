// SPDX-License-Identifier: BSD-2-Clause

package platform

// Native is the system that the program is built for.
const Native = "linux"
