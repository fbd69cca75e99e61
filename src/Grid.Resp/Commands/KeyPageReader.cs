using System.Buffers.Binary;
using Grid.Commands.Databases;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Reads the pages of a <see cref="KeyWalk{T}"/>. It asks several small shards at once, so that they share a round trip.</summary>
/// <remarks>Not thread-safe. A page that the walk doesn't reach is discarded, together with its error.</remarks>
/// <param name="session">The connection.</param>
/// <param name="shards">The shards of the walk.</param>
/// <param name="query">The size and the filters of a page.</param>
/// <param name="wantedKeys">The number of keys after which the walk ends.</param>
internal sealed class KeyPageReader(RespSession session, int[] shards, KeyScan query, int wantedKeys)
{
    private const int MaxPagesInFlight = 32;

    /// <summary>The expected size of the pages in flight.</summary>
    private const int MaxBytesInFlight = 1 << 20;

    /// <summary>The first pages of the next shards.</summary>
    private readonly Queue<(int Index, Task<byte[]> Page)> _ahead = new();
    private RespRequest? _firstPageRequest;
    private int _pages;
    private long _keys;

    /// <summary>The size of the last page if it had a whole shard, and otherwise 0.</summary>
    private int _wholeShardBytes;

    public KeyWalk<byte[]> Walk { get; } = new(shards.Length);

    /// <summary>Reads the page at the walk's position in one of its shards, and advances the walk.</summary>
    public async ValueTask ReadAsync(int index)
    {
        bool isFirst = Walk.Position == 0;
        Task<byte[]> reading = isFirst ? ReadFirstPageAsync(index) : CallAsync(index, RequestAt(Walk.Position));
        byte[] page = await reading.ConfigureAwait(false);
        Accept(page);
        _wholeShardBytes = isFirst && Walk.Position == 0 ? page.Length : 0;
    }

    private Task<byte[]> ReadFirstPageAsync(int index)
    {
        if (!_ahead.TryPeek(out (int Index, Task<byte[]> Page) next) || next.Index != index)
        {
            // A walk that starts over must see no page from before the conversion.
            _ahead.Clear();
            int end = Math.Min(shards.Length, index + EstimatePages());
            for (int ahead = index; ahead < end; ahead++)
                _ahead.Enqueue((ahead, CallAsync(ahead, _firstPageRequest ??= RequestAt(0))));
        }

        return _ahead.Dequeue().Page;
    }

    /// <summary>Returns the number of shards that the walk will still need, if they resemble the earlier ones.</summary>
    private int EstimatePages()
    {
        if (_wholeShardBytes == 0)
            return 1;
        long needed = (wantedKeys - _keys) * _pages / Math.Max(_keys, 1);
        return (int)Math.Clamp(Math.Min(needed, MaxBytesInFlight / _wholeShardBytes), 1, MaxPagesInFlight);
    }

    private RespRequest RequestAt(ulong position)
    {
        byte[] cursor = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(cursor, position);
        return RespRequest.Build(command => command.Add("GRID.KEYS").Add(cursor).Add(query.Count).Add(query.Pattern).Add(query.Type));
    }

    private Task<byte[]> CallAsync(int index, RespRequest request)
    {
        ShardCall call = new(session, session.State.Keyspace, shards[index], ShardCommands.NoKey, isWrite: false) { IsForShard = true };
        return ShardCommands.CallAsync(session, call, ShardCommands.NoKey, request);
    }

    private void Accept(byte[] page)
    {
        RespReader reader = new(RespErrors.ThrowIfError(page));
        bool hasConversions = reader.Read().Elements > 2;
        Walk.Position = BinaryPrimitives.ReadUInt64LittleEndian(reader.Read().Text);
        long count = reader.Read().Number;
        for (long i = 0; i < count; i++)
            Walk.Found.Add(reader.Read().Text.ToArray());
        Walk.Conversions = hasConversions ? reader.Read().Number : 0;
        _pages++;
        _keys += count;
    }
}
