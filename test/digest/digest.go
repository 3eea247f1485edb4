package digest

import (
	"fmt"
	"reflect"
)

// Sum is a hash of a sequence of values. It depends on their contents and on the order of their fields, but on no address and no name of a
// field. The zero value is that of the empty sequence.
type Sum struct{ state uint64 }

// Add takes the next value, which must have no cycle.
func (s *Sum) Add(value any) { s.walk(reflect.ValueOf(value)) }

func (s *Sum) String() string { return fmt.Sprintf("%016x", s.state) }

func (s *Sum) mix(n uint64) {
	x := (s.state ^ n + 1) * 0x9e3779b97f4a7c15
	s.state = x ^ x>>29
}

func (s *Sum) walk(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.IsValid():
		s.mix(0)
	case v.CanInt():
		s.mix(uint64(v.Int()))
	case v.CanUint():
		s.mix(v.Uint())
	case kind == reflect.Pointer, kind == reflect.Interface:
		s.mix(uint64(v.Elem().Kind()))
		s.walk(v.Elem())
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			s.walk(field)
		}
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.String:
		s.mix(uint64(v.Len()))
		for i := range v.Len() {
			s.walk(v.Index(i))
		}
	case kind == reflect.Map:
		var unordered uint64
		for key, value := range v.Seq2() {
			var entry Sum
			entry.walk(key)
			entry.walk(value)
			unordered += entry.state
		}
		s.mix(unordered)
	case v.IsZero():
		s.mix(0)
	case v.CanFloat():
		s.Add(fmt.Sprint(v.Float()))
	default: // true, or a function
		s.mix(1)
	}
}
