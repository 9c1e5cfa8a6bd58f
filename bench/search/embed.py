"""Embeds WordNet's definitions with all-MiniLM-L6-v2, as rows of 384 little-endian floats of unit length.

Usage: embed.py WORDNET_DICT_FOLDER COUNT OUTPUT
"""
import random
import sys
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
DIMENSIONS = 384
BATCH = 32


def definitions(folder: Path) -> list[str]:
    """The distinct definitions. A synset's line ends in `| definition; "example"`."""
    lines = (line for file in folder.glob("data.*") for line in file.read_text().splitlines())
    return sorted({line.split(" | ")[1].split('; "')[0].strip() for line in lines if " | " in line})


def embed(texts: list[str]) -> np.ndarray:
    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    tokenizer.padding = None
    encoder = tokenizer.compile()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"), options)
    tokens = [encoder.encode(text).ids for text in texts]
    vectors = np.empty((len(texts), DIMENSIONS), "<f4")
    # Texts of one length need no padding.
    for length in set(map(len, tokens)):
        rows = [row for row, ids in enumerate(tokens) if len(ids) == length]
        for start in range(0, len(rows), BATCH):
            batch = rows[start : start + BATCH]
            ids = np.array([tokens[row] for row in batch], np.int64)
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors[batch] = model.run(None, inputs)[0].mean(axis=1)
    return vectors / np.linalg.norm(vectors, axis=1, keepdims=True)


if __name__ == "__main__":
    folder, count, output = sys.argv[1:]
    embed(random.Random(1).sample(definitions(Path(folder)), int(count))).tofile(output)
