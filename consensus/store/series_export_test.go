package store

// CacheEachRead has a series keep its blocks however few rounds they have.
func (s *Series) CacheEachRead() { s.cache.minRounds = 0 }

// SpendBudget has each call of Candles stop as soon as it has a whole candle.
func (s *Series) SpendBudget() { s.budget = 0 }
