"""hnswlib and FAISS in process, on one thread, one query at a time.

Usage: peers.py EMBEDDINGS DOCUMENTS QUERIES M EF_CONSTRUCTION

The documents are the file's first rows, and the queries its last. For each input line `ENGINE COUNT EF`, runs the first
COUNT queries and prints the ten nearest ids of each and the time as a line of JSON.
"""
import json
import sys
import time

import faiss
import hnswlib
import numpy as np

DIMENSIONS = 384
K = 10

document_count, query_count, m, ef_construction = map(int, sys.argv[2:])
vectors = np.fromfile(sys.argv[1], "<f4").reshape(-1, DIMENSIONS)
documents, queries = vectors[:document_count], vectors[-query_count:]

faiss.omp_set_num_threads(1)
flat = faiss.IndexFlatIP(DIMENSIONS)
flat.add(documents)
graph = hnswlib.Index("cosine", DIMENSIONS)
graph.init_index(document_count, m, ef_construction)
graph.set_num_threads(1)

ENGINES = {
    "faiss": lambda query: flat.search(query, K)[1],
    "hnswlib": lambda query: graph.knn_query(query, K)[0],
}

for line in sys.stdin:
    engine, count, ef = line.split()
    graph.set_ef(int(ef))
    rows = [query[np.newaxis] for query in queries[: int(count)]]
    start, cpu_start = time.perf_counter(), time.thread_time()
    # The first request for hnswlib builds its graph.
    if engine == "hnswlib" and graph.element_count == 0:
        graph.add_items(documents)
    results = list(map(ENGINES[engine], rows))
    times = {"seconds": time.perf_counter() - start, "cpuSeconds": time.thread_time() - cpu_start}
    print(json.dumps({"ids": [ids[0].tolist() for ids in results], **times}), flush=True)
