// SPDX-License-Identifier: BSD-2-Clause

package limits

import (
	"reflect"

	"github.com/moby/swarmkit/v2/api"
)

const (
	// mapBase and mapEntry are the bytes of a map of strings, and of an entry with its share of
	// the unused slots.
	mapBase  = 256
	mapEntry = 64
	// indexed is the share of an object in the store's indexes. They are larger, but never copied.
	indexed = 2048
)

// Size estimates the bytes of memory that a copy of *v takes. The encoded size would not do: a
// short label takes several times as much in memory.
func Size[T any](v *T) int64 { return referenced(reflect.ValueOf(v)) }

// Stored is like Size for an object in the store.
func Stored(o api.StoreObject) int64 { return indexed + referenced(reflect.ValueOf(o)) }

// referenced returns the size of what v points to, without v itself.
func referenced(v reflect.Value) (size int64) {
	switch v.Kind() {
	case reflect.String:
		size = int64(v.Len())
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			size = int64(v.Elem().Type().Size()) + referenced(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			size += referenced(v.Field(i))
		}
	case reflect.Slice:
		element := v.Type().Elem()
		size = int64(v.Len()) * int64(element.Size())
		if element.Kind() != reflect.Uint8 {
			for i := range v.Len() {
				size += referenced(v.Index(i))
			}
		}
	case reflect.Map:
		if v.Len() == 0 {
			return 0
		}
		size = mapBase
		if v.CanInterface() {
			if labels, ok := v.Interface().(map[string]string); ok { // many times faster than reflection
				for key, value := range labels {
					size += mapEntry + int64(len(key)+len(value))
				}
				return size
			}
		}
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		for entries := v.MapRange(); entries.Next(); {
			key.SetIterKey(entries)
			value.SetIterValue(entries)
			size += mapEntry + referenced(key) + referenced(value)
		}
	}
	return size
}

func storedAll[T api.StoreObject](objects []T) (size int64) {
	for _, o := range objects {
		size += Stored(o)
	}
	return size
}
