package store

// CacheEachRead makes a series cache its blocks, no matter how few rounds they have.
func (s *Series) CacheEachRead() { s.cache.minRounds = 0 }

// SpendBudget makes each call of Candles stop as soon as it has one complete candle.
func (s *Series) SpendBudget() { s.budget = 0 }
