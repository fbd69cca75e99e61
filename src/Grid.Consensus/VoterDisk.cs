using System.Buffers.Binary;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Checksums;
using Grid.Node.Files;
using Grid.Replication.Consensus;
using Microsoft.Win32.SafeHandles;

namespace Grid.Consensus;

/// <summary>
/// Persists a voter's state in two alternating log files. Entries are appended to one file. When it has grown much larger than the state, a
/// snapshot is written to the other file and the first is truncated.
/// </summary>
/// <remarks>
/// <para>A file starts with a 64-byte header: "GRIDVOTE", format version (4), reserved (4), turn (8), voter ID (16), initial file length
/// (8; 0 in earlier releases), reserved (8), and the CRC-64 of these fields (8). Each frame that follows consists of "GVRE" (4), entry
/// length (4), the durable file length at the time of the write (8), the entry, and the CRC-64 of these fields (8). All numbers are
/// little-endian. The file with the higher turn is current. Its header is written after its snapshot is on disk.</para>
/// <para>A crash can corrupt only unflushed data, which was never acknowledged and is discarded. Corruption within the snapshot, or before
/// a frame that reports a greater durable length, has another cause. The voter may then have lost a promise and must not keep its
/// ID.</para>
/// <para>Not thread-safe.</para>
/// </remarks>
internal sealed class VoterDisk : IDisposable
{
    public const int FormatVersion = 1;

    private const int HeaderBytes = 64;
    private const int FrameHeaderBytes = 16;
    private const int ChecksumBytes = 8;
    private const int BeganBytesAt = 40;
    private const long Unreadable = -1;
    private const long GrownBytesMin = 1024 * 1024;
    private const int GrownFactor = 4;
    private static readonly string[] Names = ["voter-a.log", "voter-b.log"];

    private readonly string _folder;
    private readonly PathInUse _siloFolder;
    private readonly SafeFileHandle[] _files = new SafeFileHandle[Names.Length];
    private readonly PathInUse[] _paths = new PathInUse[Names.Length];
    private int _current;
    private long _turn;
    private long _end;
    private long _began;

    private VoterDisk(string folder)
    {
        _folder = folder;
        _siloFolder = new PathInUse(Path.GetDirectoryName(Path.GetFullPath(folder)) ?? folder);
    }

    /// <summary>The voter with its restored state.</summary>
    public RegisterVoter Voter { get; private set; } = new(Guid.NewGuid());

    /// <summary>The corruption found at startup, or null. After corruption, the voter starts with a new ID and no state.</summary>
    public string? Damage { get; private set; }

    /// <summary>Opens the directory, creating it if necessary.</summary>
    /// <exception cref="IOException">The directory is in use by another process or is not writable.</exception>
    /// <exception cref="NotSupportedException">A later release wrote the files.</exception>
    public static VoterDisk Open(string folder)
    {
        DiskFlush.CreateDirectory(folder);
        VoterDisk disk = new(folder);
        try
        {
            disk.OpenFiles();
            disk.Load(folder);
            return disk;
        }
        catch
        {
            disk.Dispose();
            throw;
        }
    }

    /// <summary>Writes entries and blocks until they are on disk.</summary>
    /// <exception cref="IOException">The write failed. Call <see cref="Begin"/> before the next write.</exception>
    public void Write(IReadOnlyCollection<VoterEntry> entries)
    {
        if (_end > GrownBytesMin && _end > GrownFactor * _began)
        {
            Begin();
            return;
        }

        PooledBuffer frames = PooledBuffer.Rent(4096);
        try
        {
            foreach (VoterEntry entry in entries)
                AddFrame(frames, entry, _end);
            RandomAccess.Write(_files[_current], frames.Span, _end);
            DiskFlush.Flush(_files[_current]);
            _end += frames.Length;
        }
        finally
        {
            frames.Release();
        }

        if (MustOpen(_current))
            Begin();
    }

    /// <summary>Switches to the other file, starting it with a snapshot of the current state.</summary>
    public void Begin()
    {
        OpenFiles();
        int next = 1 - _current;
        SafeFileHandle file = _files[next];
        PooledBuffer contents = PooledBuffer.Rent(64 * 1024);
        try
        {
            contents.Write(new byte[HeaderBytes]);
            foreach (VoterEntry entry in Voter.Memory)
                AddFrame(contents, entry, 0);
            RandomAccess.SetLength(file, 0);
            RandomAccess.Write(file, contents.Span, 0);
            DiskFlush.Flush(file);
            RandomAccess.Write(file, Header(_turn + 1, Voter.Id, contents.Length), 0);
            DiskFlush.Flush(file);
            (_current, _turn, _began, _end) = (next, _turn + 1, contents.Length, contents.Length);

            // Truncate the old file so that the voter cannot fall back to stale state if the new file is lost.
            RandomAccess.SetLength(_files[1 - next], 0);
            DiskFlush.Flush(_files[1 - next]);
        }
        finally
        {
            contents.Release();
        }
    }

    public void Dispose()
    {
        foreach (SafeFileHandle? file in _files)
            file?.Dispose();
    }

    /// <summary>Returns whether a file is not open, or was deleted or replaced within the silo's directory.</summary>
    /// <remarks>
    /// If the silo's whole directory is gone, which the journal reports, the voter continues with its open files. That is safe, because the
    /// next process either finds these files or starts with a new ID. It is also necessary, because a shard accepts no writes until its
    /// record says that the copy is no longer on disk.
    /// </remarks>
    private bool MustOpen(int file) => _files[file] is not { IsClosed: false } || (_paths[file] is not { IsInPlace: true } && _siloFolder.IsInPlace);

    private void OpenFiles()
    {
        for (int i = 0; i < Names.Length; i++)
        {
            if (!MustOpen(i))
                continue;
            string path = Path.Combine(_folder, Names[i]);
            _files[i]?.Dispose();
            DiskFlush.CreateDirectory(_folder);
            _files[i] = PrivateFiles.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            DiskFlush.FlushDirectory(_folder);
            _paths[i] = new PathInUse(path);
        }
    }

    private void Load(string folder)
    {
        byte[][] contents = [.. _files.Select(ReadAll)];
        long[] turns = [.. contents.Select((bytes, i) => TurnOf(bytes, Path.Combine(folder, Names[i])))];
        int newest = turns[1] > turns[0] ? 1 : 0;
        (_current, _turn) = (newest, Math.Max(turns[newest], 0));

        // A file with an unreadable header may be the newer one, so the other file may be stale.
        if (Array.IndexOf(turns, Unreadable) is int unreadable and >= 0)
        {
            Damage = $"{Path.Combine(folder, Names[unreadable])} has an invalid header";
        }
        else if (_turn > 0)
        {
            RegisterVoter voter = new(new Guid(contents[newest].AsSpan(24, 16)));
            _began = _end = Replay(contents[newest], voter);
            if (_end < BinaryPrimitives.ReadInt64LittleEndian(contents[newest].AsSpan(BeganBytesAt)) || FindCorruption(contents[newest], _end))
                Damage = $"{Path.Combine(folder, Names[newest])} is corrupt at byte {_end:N0}";
            else
                Voter = voter;
        }

        // Start a new file so that discarded bytes cannot be mistaken for later frames.
        if (Damage is not null || _turn == 0 || _end < contents[newest].Length)
            Begin();
    }

    /// <summary>Returns a file's turn, or 0 if its header was never written.</summary>
    private static long TurnOf(byte[] contents, string name)
    {
        ReadOnlySpan<byte> header = contents.AsSpan(0, Math.Min(contents.Length, HeaderBytes));
        if (!header.ContainsAnyExcept((byte)0))
            return 0;
        if (header.Length < HeaderBytes || !header.StartsWith("GRIDVOTE"u8))
            return Unreadable;
        int version = BinaryPrimitives.ReadInt32LittleEndian(header[8..]);
        if (version > FormatVersion)
            throw new NotSupportedException($"{name} has format version {version}; this release reads up to {FormatVersion}. Start the release that wrote it, or a later one.");
        return Crc64Jones.Append(0, header[..^ChecksumBytes]) == BinaryPrimitives.ReadUInt64LittleEndian(header[^ChecksumBytes..])
            ? BinaryPrimitives.ReadInt64LittleEndian(header[16..])
            : Unreadable;
    }

    private static byte[] Header(long turn, Guid voter, long began)
    {
        byte[] header = new byte[HeaderBytes];
        "GRIDVOTE"u8.CopyTo(header);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(8), FormatVersion);
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(16), turn);
        voter.TryWriteBytes(header.AsSpan(24));
        BinaryPrimitives.WriteInt64LittleEndian(header.AsSpan(BeganBytesAt), began);
        BinaryPrimitives.WriteUInt64LittleEndian(header.AsSpan(HeaderBytes - ChecksumBytes), Crc64Jones.Append(0, header.AsSpan(0, HeaderBytes - ChecksumBytes)));
        return header;
    }

    private static void AddFrame(PooledBuffer to, VoterEntry entry, long onDisk)
    {
        int start = to.Length;
        to.Write("GVRE"u8);
        to.WriteUInt32(0);
        to.WriteInt64(onDisk);
        VoterCodec.Write(to, entry);
        BinaryPrimitives.WriteInt32LittleEndian(to.WritableSpan[(start + 4)..], to.Length - start - FrameHeaderBytes);
        to.WriteUInt64(Crc64Jones.Append(0, to.Span[start..]));
    }

    /// <returns>The end of the last complete frame.</returns>
    private static long Replay(byte[] contents, RegisterVoter voter)
    {
        int at = HeaderBytes;
        while (FrameAt(contents, at) is int length)
        {
            SpanReader entry = new(contents.AsSpan(at + FrameHeaderBytes, length - FrameHeaderBytes - ChecksumBytes));
            try
            {
                voter.Apply(VoterCodec.ReadEntry(ref entry));
            }
            catch (MalformedException unknown)
            {
                throw new NotSupportedException($"The voter log is intact but has an entry at byte {at:N0} that this release cannot read ({unknown.Message}). Start the release that wrote it, or a later one.", unknown);
            }

            at += length;
        }

        return at;
    }

    /// <summary>Returns whether a frame after the last complete one shows that more data had been durable.</summary>
    private static bool FindCorruption(byte[] contents, long end)
    {
        for (int at = (int)end; at < contents.Length; at++)
        {
            int next = contents.AsSpan(at).IndexOf("GVRE"u8);
            if (next < 0)
                return false;
            at += next;
            if (FrameAt(contents, at) is not null && BinaryPrimitives.ReadInt64LittleEndian(contents.AsSpan(at + 8)) > end)
                return true;
        }

        return false;
    }

    /// <summary>Returns the length of the valid frame at an offset, or null if there is none.</summary>
    private static int? FrameAt(byte[] contents, int at)
    {
        ReadOnlySpan<byte> rest = contents.AsSpan(at);
        if (rest.Length < FrameHeaderBytes + ChecksumBytes || !rest[..4].SequenceEqual("GVRE"u8))
            return null;
        int entry = BinaryPrimitives.ReadInt32LittleEndian(rest[4..]);
        if (entry < 0 || entry > rest.Length - FrameHeaderBytes - ChecksumBytes)
            return null;
        int checkedBytes = FrameHeaderBytes + entry;
        return Crc64Jones.Append(0, rest[..checkedBytes]) == BinaryPrimitives.ReadUInt64LittleEndian(rest[checkedBytes..]) ? checkedBytes + ChecksumBytes : null;
    }

    private static byte[] ReadAll(SafeFileHandle file)
    {
        byte[] contents = new byte[RandomAccess.GetLength(file)];
        for (int read = 0; read < contents.Length;)
        {
            int more = RandomAccess.Read(file, contents.AsSpan(read), read);
            if (more == 0)
                return contents[..read];
            read += more;
        }

        return contents;
    }
}
