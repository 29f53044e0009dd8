// Makes the manual's commands install the npm package from this site, whose address is not known when it is built.
if (document.currentScript instanceof HTMLScriptElement && location.protocol.startsWith("http")) {
  const address = new URL("downloads/raftbare.tgz", document.currentScript.src).href;
  const localFile = /(?<=npm install )\.\S*raftbare\.tgz/;
  for (const block of document.querySelectorAll("pre code")) {
    // Changing only text nodes keeps the highlighting.
    for (const node of block.childNodes) {
      if (node instanceof Text) node.data = node.data.replace(localFile, () => address);
    }
  }
}
