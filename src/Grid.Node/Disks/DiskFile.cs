using Grid.Node.Files;
using Grid.Replication.Disk;
using Microsoft.Win32.SafeHandles;

namespace Grid.Node.Disks;

/// <summary>
/// An append-only file. A log with small flushes preallocates space, so that a flush does not have to update the file length, which halves
/// its cost.
/// </summary>
/// <remarks>
/// The preallocated space contains zeros, which are not a valid record. It is truncated on close, and after a crash the reader treats it as
/// the end of the file.
/// </remarks>
internal sealed class DiskFile(SafeFileHandle file, bool isLog) : IDiskFile
{
    /// <summary>The number of bytes preallocated at a time.</summary>
    internal const int ReservedBytes = 1 << 20;

    /// <summary>Larger flushes are dominated by the data itself and do not benefit from preallocation.</summary>
    private const int LittleBytes = 128 << 10;

    private const int ZeroBlockBytes = 16 << 10;

    /// <summary>The contents of preallocated space, as one small block that a single call writes repeatedly.</summary>
    private static readonly ReadOnlyMemory<byte>[] Zeros =
        [.. Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[ZeroBlockBytes], ReservedBytes / ZeroBlockBytes)];

    private long _length;
    private long _flushed;
    private volatile bool _hasLittleFlushes;

    /// <summary>The file length, including preallocated space.</summary>
    private long _end;

    /// <inheritdoc/>
    public long Length => Volatile.Read(ref _length);

    /// <inheritdoc/>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        RandomAccess.Write(file, bytes, Length);
        Volatile.Write(ref _length, Length + bytes.Length);
        _end = Math.Max(_end, Length);
        if (!_hasLittleFlushes || _end - Length >= LittleBytes)
            return;
        _hasLittleFlushes = false;
        if (bytes.Length <= LittleBytes)
            MakeRoom();
    }

    /// <inheritdoc/>
    public void Flush()
    {
        long length = Length;
        DiskFlush.Flush(file);
        _hasLittleFlushes = isLog && length - _flushed <= LittleBytes;
        _flushed = length;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        try
        {
            TruncateReserved();
        }
        finally
        {
            file.Dispose();
        }
    }

    private void MakeRoom()
    {
        try
        {
            RandomAccess.Write(file, Zeros, _end);
            _end += ReservedBytes;
        }
        catch (IOException)
        {
            // The disk is full. Leave the remaining space for data.
            _end += ReservedBytes;
            TruncateReserved();
        }
    }

    private void TruncateReserved()
    {
        if (_end == Length)
            return;
        try
        {
            RandomAccess.SetLength(file, Length);
        }
        catch (IOException)
        {
            // Readers recognize preallocated space.
        }

        _end = Length;
    }
}
