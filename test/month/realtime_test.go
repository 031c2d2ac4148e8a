//go:build slow && !faketime

package month_test

// clock is nil, because only the faketime build tag makes the runtime's clock a variable.
var clock *int64
