#!/usr/bin/env python3
"""Makes the PDF files and images in this folder. Each PDF shows its paragraphs of texts.tsv in a narrow column.

Debian packages: libreoffice-writer hyphen-en-us fonts-dejavu-core fonts-noto-core fonts-wqy-microhei python3-pil
libheif-examples libavif-bin
"""

import subprocess
import tempfile
import unicodedata
from pathlib import Path

from PIL import Image

HERE = Path(__file__).parent
ODF = "urn:oasis:names:tc:opendocument:xmlns"
STYLE = """<style:style style:name="{0}" style:family="paragraph">
<style:paragraph-properties style:writing-mode="{0}-tb" fo:text-align="justify" fo:margin-right="11.5cm"/>
<style:text-properties fo:font-family="Noto Serif" style:font-family-complex="{1}" fo:language="en" fo:country="US"
fo:hyphenate="true"/></style:style>"""
FONTS = {"hebrew": "Noto Sans Hebrew", "arabic": "Noto Naskh Arabic"}


def document(paragraphs: list[str], font: str) -> str:
    body = ""
    for text in paragraphs:
        direction = "rl" if unicodedata.bidirectional(text[0]) in ("R", "AL") else "lr"
        body += f'<text:p text:style-name="{direction}">{text}</text:p>'
    return f"""<?xml version="1.0" encoding="UTF-8"?>
<office:document xmlns:office="{ODF}:office:1.0" xmlns:style="{ODF}:style:1.0" xmlns:text="{ODF}:text:1.0"
xmlns:fo="{ODF}:xsl-fo-compatible:1.0" office:version="1.3" office:mimetype="application/vnd.oasis.opendocument.text">
<office:styles>{STYLE.format("lr", font)}{STYLE.format("rl", font)}</office:styles>
<office:body><office:text>{body}</office:text></office:body></office:document>"""


def make_documents(scratch: Path) -> None:
    rows = [line.split("\t") for line in (HERE / "texts.tsv").read_text().splitlines()]
    for name in dict(rows):
        paragraphs = [text for other, text in rows if other == name]
        (scratch / f"{name}.fodt").write_text(document(paragraphs, FONTS.get(name, "Noto Sans Devanagari")))
    office = ["soffice", f"-env:UserInstallation={scratch.as_uri()}/profile", "--headless"]
    subprocess.run([*office, "--convert-to", "pdf", "--outdir", HERE, *scratch.glob("*.fodt")], check=True)


def make_images(scratch: Path) -> None:
    """Each image is meant to be shown 64 by 96 pixels, with a white top right quarter. Most are stored sideways."""
    stored = Image.new("RGB", (96, 64))
    stored.paste("white", (0, 0, 48, 32))
    upright = stored.rotate(-90, expand=True)
    exif = Image.Exif()
    exif[0x0112] = 6
    for path in scratch / "turned.jpg", HERE / "turned.png", HERE / "turned.webp":
        stored.save(path, exif=exif)
    stored.save(HERE / "turned.tiff", exif=exif, compression="tiff_lzw")
    upright.convert("1").save(HERE / "upright.bmp")
    upright.convert("1").save(HERE / "fax.tiff", compression="group4")
    upright.save(scratch / "upright.png")
    subprocess.run(["heif-enc", scratch / "turned.jpg", "-o", HERE / "exif.heic"], check=True)
    # A phone states the rotation both in EXIF and in the container. heif-enc 1.15 cannot write the container's
    # property, so it takes the place of an optional one.
    (HERE / "turned.heic").write_bytes((HERE / "exif.heic").read_bytes().replace(b"pixi\0", b"irot\3"))
    subprocess.run(["avifenc", "--irot", "3", scratch / "turned.jpg", HERE / "turned.avif"], check=True)
    subprocess.run(["avifenc", scratch / "upright.png", HERE / "upright.avif"], check=True)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        make_documents(Path(folder))
        make_images(Path(folder))
