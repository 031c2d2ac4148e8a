package key

// CheckSpeed lets tests time a key that has a fake backend.
var CheckSpeed = checkSpeed
