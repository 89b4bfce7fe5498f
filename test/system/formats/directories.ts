/** Constants shared by the format fixtures' writer and their test. */

/** The folder that holds the packed data directories of earlier versions. */
export const DATA_FOLDER: URL = new URL("./data/", import.meta.url);
/** The folder that holds packed backups. */
export const BACKUP_FOLDER: URL = new URL("./backups/", import.meta.url);
/** The folder that holds packed directories of one node just after `kqueuey restore`, before its first start. */
export const RESTORED_FOLDER: URL = new URL("./restored/", import.meta.url);
/** The name of the backup file in a packed backup. */
export const BACKUP_FILE = "backup.kq";
/** The cluster id under which the fixtures were written. */
export const CLUSTER_ID = "formats";
