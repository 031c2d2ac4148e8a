import assert from 'node:assert/strict'
import { getEventListeners, once } from 'node:events'
import { createServer } from 'node:http'
import { mock, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../dist/index.js'
import { network, now, roster, rounds, staleRow } from './cases.js'

mock.method(Date, 'now', () => now)
const options = { maxAgeMs: 60_000, retryMs: 10 }
const limit = { timeout: 20_000 }

const event = (id, kind, data) => `id: ${id}\nevent: ${kind}\ndata: ${JSON.stringify(data)}\n\n`
const send = (body, status = 200) => (response) => response.writeHead(status).end(body)
const hold = (body) => (response) => response.write(body)
const latest = (row) => send(JSON.stringify({ price: '9999', proof: row }))
const halted = (row) => send(JSON.stringify({ halted: true, proof: row }))
const haltedWithoutPrice = send('{"detail":"not found: ETH-USD is halted, and this node has no recent price for it"}', 404)
const HALT = /^(?!.*(another node|check the)).*reports a halt/
const NO_HALT = /^(?!.*halt).*another node/
const drip = (text) => (response) => {
  const timer = setInterval(() => response.write(text), 20)
  response.on('close', () => clearInterval(timer))
}

/** Starts a mock node under a path prefix. Each request takes its route's next handler, and the last one repeats. */
async function serve(t, { latest = [send('{"detail":"no price yet"}', 404)], stream = [], timeoutMs }) {
  const streams = []
  const server = createServer((request, response) => {
    const handlers = { '/api/v1/prices/latest?pair=ETH-USD': latest, '/api/v1/stream?pair=ETH-USD': stream }[request.url]
    if (handlers === stream) {
      streams.push({ id: request.headers['last-event-id'], closed: once(response, 'close') })
    }
    const handle = handlers.length > 1 ? handlers.shift() : handlers[0]
    handle(response)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => {
    server.close()
    server.closeAllConnections()
  })
  return { client: new Client({ url: `http://127.0.0.1:${server.address().port}/api`, network, roster, timeoutMs }), streams }
}

async function take(client, count, overrides) {
  const prices = []
  for await (const { price } of client.stream('ETH-USD', { ...options, ...overrides })) {
    if (prices.push(price) === count) break
  }
  return prices
}

test('latest returns the signed price, not the one around it', limit, async (t) => {
  const { client } = await serve(t, { latest: [latest(rounds[1])] })
  assert.equal((await client.latest('ETH-USD', options)).price, '1.5')
})

for (const [name, handler, want] of [
  ['a modified row', latest({ ...rounds[0], price: '9999' }), { code: 'malformed' }],
  ['an old row', latest(staleRow), { code: 'stale', message: NO_HALT }],
  ['an old row during a halt', halted(staleRow), { code: 'stale', message: HALT }],
  ['a modified row during a halt', halted({ ...staleRow, price: '9999' }), { code: 'malformed', message: NO_HALT }],
  ['a halt without a price', haltedWithoutPrice, { code: 'http', status: 404, message: HALT }],
  ['HTML', send('<html>'), { code: 'malformed' }],
  ['an endless body', drip('x'.repeat(30_000)), { code: 'malformed', message: /64 KiB/ }],
  ['an error status', send('{"detail":"starting"}', 503), { code: 'http', status: 503, message: /starting/ }],
  ['no response', () => {}, { code: 'connection', message: /timed out/ }],
  ['a slow body', drip(' '), { code: 'connection', message: /timed out/ }],
  ['a redirect', (response) => response.writeHead(302, { location: '/' }).end(), { code: 'connection', message: /redirects/ }],
  ['a dropped connection', (response) => response.destroy(), { code: 'connection' }],
]) {
  test(`latest rejects ${name}`, limit, async (t) => {
    const { client } = await serve(t, { latest: [handler], timeoutMs: want.code === 'connection' ? 300 : undefined })
    await assert.rejects(client.latest('ETH-USD', options), want)
  })
}

test("latest uses a redirect mode that Cloudflare Workers accept, which excludes 'error'", limit, async (t) => {
  const { client } = await serve(t, { latest: [latest(rounds[0])] })
  const { mock } = t.mock.method(globalThis, 'fetch')
  await client.latest('ETH-USD', options)
  assert.equal(mock.calls[0].arguments[1].redirect, 'manual')
})

test('stream yields each round once and in order', limit, async (t) => {
  const text = [staleRow, rounds[1], rounds[1], rounds[0]].map((row, i) => event(i, 'certificate', row)).join('') +
    `: comment\n\n${event(4, 'unknown', {})}${event(5, 'stored', rounds[2]).replaceAll('\n', '\r\n')}`
  const inPieces = async (response) => {
    for (const piece of text.match(/[^]{1,300}/g)) await sleep(1, response.write(piece))
  }
  const { client, streams } = await serve(t, { stream: [inPieces] })
  assert.deepEqual(await take(client, 2), ['1.5', '2.5'])
  await streams[0].closed
})

test('stream resumes after the last complete event', limit, async (t) => {
  const { client, streams } = await serve(t, {
    stream: [
      send(event('a-1', 'certificate', rounds[0]) + event('a-2', 'certificate', rounds[1]).slice(0, -1)),
      send('', 502),
      send(': full\nretry: 2000'),
      hold('id: a-3\n\n'), // then silence
      hold(event('a-4', 'certificate', rounds[2])),
    ],
  })
  assert.deepEqual(await take(client, 2, { idleTimeoutMs: 1000 }), ['0.5', '2.5'])
  assert.deepEqual(streams.map(({ id }) => id), [undefined, 'a-1', 'a-1', 'a-1', 'a-3'])
})

test('stream gets the replayed rounds after a disconnect', limit, async (t) => {
  const { client } = await serve(t, {
    latest: [latest(rounds[0]), latest(rounds[3])],
    stream: [send(event(1, 'stored', rounds[1])), hold([2, 3, 4].map((n) => event(n, 'stored', rounds[n])).join(''))],
  })
  assert.deepEqual(await take(client, 4), ['0.5', '1.5', '2.5', '3.5'])
})

test('stream gets the replayed rounds after an outage', limit, async (t) => {
  const replay = hold([2, 3, 4].map((n) => event(n, 'stored', rounds[n])).join(''))
  const { client } = await serve(t, {
    latest: [latest(rounds[0]), send('', 502), send('', 502), latest(rounds[3])],
    stream: [send(event(1, 'stored', rounds[1])), send('', 502), (response) => setTimeout(replay, 1000, response)],
  })
  assert.deepEqual(await take(client, 3), ['0.5', '1.5', '2.5'])
})

test('stream fetches the latest price at the start and after missed events', limit, async (t) => {
  const missed = hold(`id: 0\n\n${event(1, 'missed', {})}${event(2, 'stored', rounds[1])}${event(3, 'stored', rounds[4])}`)
  const { client } = await serve(t, { latest: [latest(rounds[0]), send('', 503), latest(rounds[3])], stream: [missed] })
  assert.deepEqual(await take(client, 3), ['0.5', '3.5', '4.5'])
})

test('stream skips a row that expires while it fetches the latest price', limit, async (t) => {
  const slow = (response) => {
    t.mock.method(Date, 'now', () => now + 51_000)
    send('', 404)(response)
  }
  const { client } = await serve(t, { latest: [slow], stream: [hold(event(1, 'stored', rounds[0]) + event(2, 'stored', rounds[4]))] })
  assert.deepEqual(await take(client, 1), ['4.5'])
})

test('stream skips past rounds without verifying them', limit, async (t) => {
  const rows = [{ ...rounds[0], sign_data: [] }, { ...rounds[1], sign_data: [] }, rounds[2], { ...rounds[0], round_time: 'old' }]
  const text = event(0, 'missed', {}) + rows.map((row, i) => event(i + 1, 'stored', row)).join('')
  const { client } = await serve(t, { latest: [latest(rounds[1])], stream: [hold(text)] })
  assert.deepEqual(await take(client, 2), ['1.5', '2.5'])
  await assert.rejects(take(client, 3), { code: 'malformed', message: /round_time/ })
})

test('stream backs off, and gives up after maxAgeMs', limit, async (t) => {
  const { client, streams } = await serve(t, { stream: [send('', 503)] })
  await assert.rejects(take(client, 1, { maxAgeMs: 1000, retryMs: 50 }), { code: 'stale', message: /503/ })
  assert.ok(streams.length >= 2 && streams.length <= 7, `${streams.length} connections`)
})

for (const [name, handler, want, maxAgeMs = 60_000] of [
  ['a modified row', hold(event(1, 'certificate', { ...rounds[0], price: '9999' })), { code: 'malformed' }],
  ['an endless event', drip('x'.repeat(30_000)), { code: 'malformed' }],
  ['a permanent error', send('', 404), { code: 'http', status: 404 }],
  ['keepalives without prices', drip('id: 1\n\n'), { code: 'stale', message: /no price yet/ }, 1000],
]) {
  test(`stream rejects ${name}`, limit, async (t) => {
    const { client } = await serve(t, { stream: [handler] })
    await assert.rejects(take(client, 1, { maxAgeMs }), want)
  })
}

test('latest returns a fresh price during a halt', limit, async (t) => {
  const { client } = await serve(t, { latest: [halted(rounds[1])] })
  assert.equal((await client.latest('ETH-USD', options)).price, '1.5')
})

for (const [name, responses, message] of [
  ['a halt', [halted(staleRow)], HALT],
  ['a halt without a price', [haltedWithoutPrice], HALT],
  ['a halt that began after it connected', [latest(staleRow), halted(staleRow)], HALT],
  ['no halt once the market has reopened', [halted(staleRow), latest(staleRow)], NO_HALT],
  ['no halt once the node hangs', [halted(staleRow), () => {}], /^(?!.*halt).*timed out/],
]) {
  test(`a stream without prices reports ${name}`, limit, async (t) => {
    const { client } = await serve(t, { latest: responses, stream: [drip('id: 1\n\n')] })
    await assert.rejects(take(client, 1, { maxAgeMs: 2000 }), { code: 'stale', message })
  })
}

test('a stream reports a halt rather than an earlier disconnect', limit, async (t) => {
  const { client } = await serve(t, { latest: [halted(staleRow)], stream: [send('', 503)] })
  await assert.rejects(take(client, 1, { maxAgeMs: 500 }), { code: 'stale', message: HALT })
})

test('a signal cancels requests, reads and reconnect delays', limit, async (t) => {
  for (const handler of [() => {}, hold(':\n'), send('', 503)]) {
    const { client } = await serve(t, { latest: [() => {}], stream: [handler] })
    const signal = AbortSignal.timeout(100)
    const isReason = (error) => error === signal.reason
    await assert.rejects(take(client, 1, { signal, retryMs: 30_000 }), isReason)
    await assert.rejects(client.latest('ETH-USD', { ...options, signal }), isReason)
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  }
})

test('an invalid URL is rejected without revealing it', () => {
  for (const url of [undefined, '127.0.0.1:9000', 'http://[', 'http://user:secret@127.0.0.1', 'http://127.0.0.1/?secret']) {
    assert.throws(() => new Client({ url, network, roster }), (error) => error.code === 'usage' && !/secret/.test(error.message))
  }
})
