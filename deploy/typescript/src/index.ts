export { Client, type ClientOptions, type FetchOptions, type StreamOptions } from './client.js'
export { type ErrorCode, GossipPriceError } from './errors.js'
export { type AgeOptions, type VerifiedPrice, Verifier, type VerifierOptions } from './verifier.js'
