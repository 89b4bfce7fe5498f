/** Where directories of earlier versions are kept, and how the cluster was run that wrote them. */
export const DATA_FOLDER: URL = new URL("./data/", import.meta.url);
export const CLUSTER_ID = "formats";
