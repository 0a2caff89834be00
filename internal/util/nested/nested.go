// SPDX-License-Identifier: BSD-2-Clause

// Package nested changes maps of maps.
package nested

// Put sets m[outer][inner], and makes the inner map if necessary.
func Put[M ~map[O]N, N ~map[I]V, O, I comparable, V any](m M, outer O, inner I, value V) {
	if m[outer] == nil {
		m[outer] = make(N)
	}
	m[outer][inner] = value
}

// Delete deletes m[outer][inner], and leaves no empty inner map.
func Delete[M ~map[O]N, N ~map[I]V, O, I comparable, V any](m M, outer O, inner I) {
	if delete(m[outer], inner); len(m[outer]) == 0 {
		delete(m, outer)
	}
}
