using System.Buffers;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;

namespace Grid.Formats.Snapshots;

/// <summary>
/// Writes a shard's snapshot as RDB elements. This first stage only copies bytes, so it can run in a grain turn.
/// <see cref="SnapshotPayloadEncoder"/> does the checksum, compression and chunking outside the turn.
/// </summary>
/// <remarks>
/// Call <see cref="Begin"/>, then <see cref="BeginKeyspace"/> and <see cref="WriteEntry"/> for each run of entries, then <see cref="End"/>.
/// Extra fields can go anywhere in between. Use <see cref="Redirect"/> to give each slice its own buffer. The writer does not allocate per
/// entry. Not thread-safe.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class SnapshotWriter
{
    private const int GroupEntries = 1024;

    private readonly RdbWriter _rdb;
    private readonly ulong[] _versions = new ulong[GroupEntries];
    private readonly byte[] _packed = new byte[GroupEntries * VersionPacking.BytesMax];
    private int _group;
    private long _entries;
    private State _state;

    /// <summary>Creates a writer for <paramref name="sink"/>.</summary>
    public SnapshotWriter(IBufferWriter<byte> sink) => _rdb = new RdbWriter(sink);

    private enum State
    {
        New,
        Begun,
        InKeyspace,
        Ended,
    }

    /// <summary>The number of bytes written.</summary>
    public long RawBytes => _rdb.BytesWritten;

    /// <summary>The number of entries written.</summary>
    public long Entries => _entries;

    /// <summary>Sends further output to another sink.</summary>
    public void Redirect(IBufferWriter<byte> sink) => _rdb.Redirect(sink);

    /// <summary>Writes header and metadata.</summary>
    public void Begin(SnapshotMetadata metadata)
    {
        ArgumentNullException.ThrowIfNull(metadata);
        Require(_state == State.New, "begins once");
        _state = State.Begun;
        _rdb.WriteHeader();
        WriteText(SnapshotFields.Format, SnapshotMetadata.CurrentFormat.ToString(CultureInfo.InvariantCulture));
        WriteText(SnapshotFields.Shard, metadata.Shard.ToString(CultureInfo.InvariantCulture));
        WriteText(SnapshotFields.Lineage, metadata.Lineage);
        WriteText(SnapshotFields.Base, SnapshotFields.Text(metadata.BasePosition));
        WriteText(SnapshotFields.History, SnapshotFields.Text(metadata.History));
    }

    /// <summary>Selects the keyspace of the following entries. A keyspace can occur more than once.</summary>
    /// <param name="database">The Redis database number for the keyspace, 0 or more.</param>
    /// <param name="name">The keyspace's name.</param>
    /// <param name="entriesHint">The approximate number of entries, or 0 if unknown.</param>
    /// <param name="expiringHint">The approximate number of entries that expire.</param>
    public void BeginKeyspace(int database, string name, long entriesHint = 0, long expiringHint = 0)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentOutOfRangeException.ThrowIfNegative(entriesHint);
        ArgumentOutOfRangeException.ThrowIfNegative(expiringHint);
        Require(_state is State.Begun or State.InKeyspace, "has keyspaces between its beginning and its end");
        EndGroup();
        _state = State.InKeyspace;
        _rdb.WriteSelectDb(database);
        WriteText(SnapshotFields.Keyspace, name);
        if (entriesHint > 0)
            _rdb.WriteResizeDb((ulong)entriesHint, (ulong)expiringHint);
    }

    /// <summary>Writes an entry in the current keyspace.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value.</param>
    /// <param name="expiryUnixMs">Milliseconds since 1970; 0: never.</param>
    /// <param name="version">The entry's version.</param>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void WriteEntry(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs, ulong version)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(expiryUnixMs);
        Require(_state == State.InKeyspace, "has entries in keyspaces only");
        _rdb.WriteEntry(key, value, expiryUnixMs);
        _versions[_group++] = version;
        _entries++;
        if (_group == GroupEntries)
            EndGroup();
    }

    /// <summary>Writes the next piece of a collection in the current keyspace.</summary>
    public void WriteCollection(in CollectionPiece piece)
    {
        Require(_state == State.InKeyspace, "has entries in keyspaces only");
        PooledBuffer field = PooledBuffer.Rent(piece.Key.Length + piece.Items.Length + 64);
        piece.Write(field);
        _rdb.WriteAux(SnapshotFields.Collection, field.Span);
        field.Release();
        _entries += piece.IsFirst ? 1 : 0;
    }

    /// <summary>Writes a custom field, anywhere between <see cref="Begin"/> and <see cref="End"/>.</summary>
    /// <param name="name">Its name, not empty.</param>
    /// <param name="value">Its content, which has the same size limit as a value.</param>
    public void WriteExtra(string name, ReadOnlySpan<byte> value)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        Require(_state is State.Begun or State.InKeyspace, "has extra fields between its beginning and its end");
        EndGroup();
        byte[] field = [.. SnapshotFields.ExtraPrefix, .. Encoding.UTF8.GetBytes(name)];
        _rdb.WriteAux(field, value);
    }

    /// <summary>Writes the totals and the end mark. <see cref="SnapshotPayloadEncoder"/> adds the checksum.</summary>
    public SnapshotTotals End()
    {
        Require(_state is State.Begun or State.InKeyspace, "ends once");
        EndGroup();
        _state = State.Ended;
        WriteText(SnapshotFields.End, SnapshotFields.Text(_entries, RawBytes));
        _rdb.WriteEnd();
        return new SnapshotTotals(_entries, RawBytes + RdbFormat.ChecksumBytes);
    }

    private static void Require(bool condition, string rule)
    {
        if (!condition)
            Fail(rule);

        static void Fail(string rule) => throw new InvalidOperationException($"A snapshot {rule}.");
    }

    private void EndGroup()
    {
        if (_group == 0)
            return;
        int length = VersionPacking.Pack(_versions.AsSpan(0, _group), _packed);
        _group = 0;
        _rdb.WriteAux(SnapshotFields.Versions, _packed.AsSpan(0, length));
    }

    private void WriteText(ReadOnlySpan<byte> name, string value) => _rdb.WriteAux(name, Encoding.UTF8.GetBytes(value));
}
