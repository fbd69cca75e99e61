using Grid.Replication.Copies;
using Grid.Replication.Log;

namespace Grid.Replication.Disk;

/// <summary>Moves the chunks of one copy's backlog between memory and files. Its methods release the copy's lock for I/O.</summary>
/// <remarks>
/// Only mutations that are applied, committed and journaled are archived, so losing the files never loses data. Not thread-safe. Create
/// it under the copy's lock, and call its methods without.
/// </remarks>
internal sealed class CopyArchiver : IDisposable
{
    /// <summary>The start of every archive file's name.</summary>
    public const string FilePrefix = "backlog-";

    private readonly ShardCopy _copy;
    private readonly MutationLog _log;
    private readonly LogArchive _archive;
    private readonly ArchiveFiles _files;

    /// <param name="copy">A complete copy whose log has no archive yet.</param>
    /// <param name="folder">The folder of the files.</param>
    /// <param name="number">A number that no other archiver in the folder has.</param>
    /// <param name="requested">Called under the copy's lock when a reader needs <see cref="LoadNext"/>.</param>
    public CopyArchiver(ShardCopy copy, IDiskFolder folder, long number, Action<CopyArchiver> requested)
    {
        _copy = copy;
        _log = copy.Log;
        _files = new ArchiveFiles(folder, $"{FilePrefix}{copy.Shard}-{number}");
        _archive = new LogArchive(_log, () => requested(this), Read);
        _log.Archive = _archive;
    }

    public int Shard => _copy.Shard;

    /// <summary>Archives the oldest chunk that can leave memory and ends by an offset, or returns false if there is none.</summary>
    /// <exception cref="IOException">The write failed. The chunk stays in memory.</exception>
    public bool StoreNext(long lastOffset = long.MaxValue)
    {
        LogChunk? chunk;
        ReadOnlySpan<byte> mutations;
        lock (_copy.Gate)
        {
            long settled = Math.Min(_copy.Persisted, Math.Min(_copy.Applied, _copy.CommittedSeen));
            chunk = _archive.SealNext(Math.Min(settled, lastOffset));
            if (chunk is null)
                return false;
            mutations = chunk.Buffer.AsSpan(0, chunk.Used);
        }

        // If the log drops the chunk meanwhile, its memory can be reused during the write, but the entry is then never read.
        ArchiveEntry entry = _files.Append(mutations, chunk.LastOffset);
        lock (_copy.Gate)
            _archive.OnStored(chunk, entry);
        return true;
    }

    /// <summary>Loads a chunk that a reader has requested, or returns false if there is none.</summary>
    /// <exception cref="IOException">The read failed. The log now starts after that chunk.</exception>
    public bool LoadNext(long nowMs)
    {
        LogChunk? chunk;
        lock (_copy.Gate)
        {
            _archive.AdvanceTo(nowMs);
            chunk = _archive.NextRequested();
        }

        if (chunk is null)
            return false;
        ChunkMemory memory = Read(chunk);
        lock (_copy.Gate)
            _archive.OnLoaded(chunk, memory);
        return true;
    }

    /// <summary>Frees the loaded chunks and the files that are no longer needed.</summary>
    /// <returns>False if the log is disposed and all its files are deleted.</returns>
    /// <exception cref="IOException">A deletion failed. The next call retries it.</exception>
    public bool Trim(long nowMs)
    {
        long firstOffset;
        bool isInUse;
        lock (_copy.Gate)
        {
            _archive.AdvanceTo(nowMs);
            firstOffset = _log.FirstOffset;
            isInUse = _log.Archive is not null;
        }

        _files.DeleteBefore(firstOffset);
        return isInUse;
    }

    /// <inheritdoc cref="ArchiveFiles.ContinueIn"/>
    public void ContinueIn(IDiskFolder replacement) => _files.ContinueIn(replacement);

    /// <summary>Closes the files without deleting them.</summary>
    public void Dispose() => _files.Dispose();

    /// <summary>Reads a chunk, or drops it from the log if that fails. Any thread can call this.</summary>
    private ChunkMemory Read(LogChunk chunk)
    {
        ChunkMemory? memory = null;
        try
        {
            memory = ChunkMemory.Rent(_log.Pages, chunk.Used);
            _files.Read(chunk.Entry, memory.Value.Buffer.AsSpan(0, chunk.Used));
            return memory.Value;
        }
        catch
        {
            memory?.Return(_log.Pages);
            lock (_copy.Gate)
                _archive.DropThrough(chunk.LastOffset);
            throw;
        }
    }
}
