// Brings the page up to date: asks for it again and takes over what differs, so that focus, selection, scroll positions and
// what was unfolded stay as they are.
'use strict'

{
  const every = 3000 // ms between two requests
  const timeout = 10000 // ms that an answer may take
  let heard = new Date()

  // What the reader has folded or unfolded stays so.
  document.addEventListener('click', event => {
    event.target.closest('summary')?.parentElement.setAttribute('data-folded-by-reader', '')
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

  const update = async () => {
    const answer = await fetch(location.href, { cache: 'no-store', signal: AbortSignal.timeout(timeout) })
    if (!answer.ok) throw new Error(answer.statusText)
    const fresh = new DOMParser().parseFromString(await answer.text(), 'text/html')
    const script = page => page.querySelector('script').getAttribute('src')
    if (script(fresh) !== script(document)) return location.reload() // the node runs another version
    document.title = fresh.title
    fillURLs(fresh)
    patch(document.body, fresh.body)
    heard = new Date()
    document.dispatchEvent(new Event('updated'))
  }

  const again = async () => {
    if (!document.hidden) {
      try {
        await update()
      } catch {
        document.getElementById('lost').textContent =
          `Can't reach the node. Showing data from ${heard.toISOString().slice(11, 19)} UTC.`
      }
    }
    setTimeout(again, every)
  }
  setTimeout(again, every)
}
