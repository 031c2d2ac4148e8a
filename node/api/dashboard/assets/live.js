// Brings the page up to date: asks for it again and takes over what differs, so that focus, selection, scroll positions and
// what was unfolded stay as they are. Says so if the node stops responding.
'use strict'

{
  const every = 3000 // ms between two requests
  const timeout = 10000 // ms that an answer may take
  const probeEvery = 1000 // ms
  const probeTimeout = 3000 // ms
  let heard = new Date()

  // What the reader has folded or unfolded stays so, whether by a click or by the browser's search.
  const served = new WeakMap()
  const rememberFolds = () => document.querySelectorAll('details').forEach(fold => served.set(fold, fold.open))
  const markFolds = () => document.querySelectorAll('details').forEach(fold => {
    if (fold.open !== served.get(fold)) fold.setAttribute('data-folded-by-reader', '')
  })
  rememberFolds()

  // navigator.clipboard is missing on a page that comes over plain HTTP from another machine.
  document.addEventListener('click', event => {
    const button = event.target.closest('.copy')
    if (!button) return
    getSelection().selectAllChildren(button.nextElementSibling)
    if (document.execCommand('copy')) button.textContent = 'Copied'
  })

  // copyAttributes makes the attributes of an element those of another one.
  const copyAttributes = (old, fresh) => {
    const folded = old.hasAttribute('data-folded-by-reader')
    const keep = name => folded && (name === 'open' || name === 'data-folded-by-reader')
    for (const { name } of [...old.attributes]) {
      if (!fresh.hasAttribute(name) && !keep(name)) old.removeAttribute(name)
    }
    for (const { name, value } of fresh.attributes) {
      if (old.getAttribute(name) !== value && !keep(name)) old.setAttribute(name, value)
    }
  }

  const same = (old, fresh) => old.nodeName === fresh.nodeName && old.id === fresh.id

  // follows reports whether a node or one after it has the id.
  const follows = (node, id) => {
    while (node && node.id !== id) node = node.nextSibling
    return node !== null
  }

  // drop removes a node and returns the next one.
  const drop = node => {
    const next = node.nextSibling
    node.remove()
    return next
  }

  // patch makes a node like another one, which is used up. Children are matched by their id, or else by their order.
  const patch = (old, fresh) => {
    if (old.nodeType !== Node.ELEMENT_NODE) {
      if (old.data !== fresh.data) old.data = fresh.data
      return
    }
    copyAttributes(old, fresh)
    let at = old.firstChild
    for (const child of [...fresh.childNodes]) {
      if (child.id && follows(at, child.id)) {
        while (at.id !== child.id) at = drop(at)
      }
      if (at && same(at, child)) {
        const next = at.nextSibling
        patch(at, child)
        at = next
      } else {
        old.insertBefore(child, at)
      }
    }
    while (at) at = drop(at)
  }

  // The node shares a page between clients, so the examples get their URL here. They put it in single quotes.
  const fillURLs = page => {
    const url = new URL('.', location.origin + location.pathname).href.replaceAll("'", '%27')
    for (const element of page.querySelectorAll('.url')) element.textContent = url
  }
  fillURLs(document)

  const icon = document.querySelector('link[rel=icon]')
  const usualIcon = icon.getAttribute('href')
  const lostIcon = 'data:image/svg+xml,' + encodeURIComponent('<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32">' +
    '<circle cx="16" cy="16" r="15" fill="#b3261e"/><path d="M16 7v12m0 3v4" stroke="#fff" stroke-width="4"/></svg>')
  let title = document.title

  // While #lost has text, the style sheet hides everything that only a running node can vouch for.
  const showLost = () => {
    const notice = document.getElementById('lost')
    if (notice.textContent) return
    const time = document.createElement('time')
    time.textContent = heard.toISOString().slice(0, 19).replace('T', ' ') + 'Z'
    notice.append('Connection lost. Showing data from ', time, ' until the node responds again.')
    document.title = '(!) Connection lost · gossip-price'
    icon.setAttribute('href', lostIcon)
  }

  const showConnected = () => {
    document.getElementById('lost').textContent = ''
    if (document.title !== title) document.title = title
    if (icon.getAttribute('href') !== usualIcon) icon.setAttribute('href', usualIcon)
  }

  const updates = () => document.body.hasAttribute('data-updates')
  const assets = page => page.querySelector('script')?.getAttribute('src') + page.querySelector('link[rel=stylesheet]').getAttribute('href')

  const update = async () => {
    if (!updates()) return
    const { search } = location
    const answer = await fetch(location.href, { cache: 'no-store', signal: AbortSignal.timeout(timeout) })
    const fresh = new DOMParser().parseFromString(await answer.text(), 'text/html')
    if (search !== location.search) return // the reader has chosen another range
    // Any page from the node will do, whatever its status, but a proxy's page won't.
    if (!fresh.getElementById('lost')) throw new Error(`HTTP ${answer.status} without a page from the node`)
    if (assets(fresh) !== assets(document)) return location.reload() // the node runs another version
    title = fresh.title
    fillURLs(fresh)
    markFolds()
    patch(document.body, fresh.body)
    rememberFolds()
    heard = new Date()
    showConnected()
    document.dispatchEvent(new Event('updated'))
  }

  // A page may wait for the database, so a request that never does notices a lost node sooner.
  const probe = async () => {
    const answer = await fetch('api', { method: 'HEAD', cache: 'no-store', signal: AbortSignal.timeout(probeTimeout) })
    if (answer.status >= 500) throw new Error(`HTTP ${answer.status}`)
    if (!updates()) showConnected()
  }

  // This goes on in a background tab, whose title and icon are still visible.
  const repeat = (task, pause) => setTimeout(() => task().catch(showLost).then(() => repeat(task, pause)), pause)
  repeat(update, every)
  repeat(probe, probeEvery)

  // Another range replaces the chart in place, so that the reader stays where they are.
  document.addEventListener('click', event => {
    const link = event.target.closest('.periods a')
    if (!link || event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    if (link.search !== location.search) history.pushState(null, '', link.search)
    update().catch(showLost)
  })
  addEventListener('popstate', () => update().catch(showLost))
}
