// Package weather runs relays against chains and nodes that misbehave, one relay for each kind of weather,
// and compares what each relay says with what its contract has. docs/relay-weather.md has the table that it
// prints. The tests have the build tag slow.
package weather
