import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Subscription } from '../dist/subscription.js'
import { limit, mockNode } from './mock.js'

test('a keepalive ends a wait, so that timed-out waits cannot pile up on a quiet stream', limit, async (t) => {
  const { url } = await mockNode(t)
  const subscription = new Subscription({ url, headers: {} }, ['ETH-USD'], { idleTimeoutMs: 60_000, retryMs: 10 })
  t.after(() => subscription.close())
  assert.equal(await subscription.next(60_000), 'missed')
  assert.equal(await subscription.next(60_000), undefined)
})
