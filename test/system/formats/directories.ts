/** Constants shared by the format fixtures' writer and their test. */

/** The folder that holds the packed data directories of earlier versions. */
export const DATA_FOLDER: URL = new URL("./data/", import.meta.url);
/** The folder that holds packed backups. */
export const BACKUP_FOLDER: URL = new URL("./backups/", import.meta.url);
/** The folder that holds packed directories of one node just after `kqueuey restore`, before its first start. */
export const RESTORED_FOLDER: URL = new URL("./restored/", import.meta.url);
/** The folder that holds packed nodes with access keys, each with its sealing key and its repository of backups. */
export const OPERATIONS_FOLDER: URL = new URL("./operations/", import.meta.url);
/** The path of the repository in such a fixture. */
export const REPOSITORY = "repository/";
/** The name of the backup file in a packed backup. */
export const BACKUP_FILE = "backup.kq";
/** The cluster id under which the fixtures were written. */
export const CLUSTER_ID = "formats";
