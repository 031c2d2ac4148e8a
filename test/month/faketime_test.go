//go:build slow && faketime

package month_test

import _ "unsafe" // for go:linkname, which also needs -ldflags=-checklinkname=0

//go:linkname faketime runtime.faketime
var faketime int64

// clock points to the runtime's clock, in Unix nanoseconds.
var clock = &faketime
