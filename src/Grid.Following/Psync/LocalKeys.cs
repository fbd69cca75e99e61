using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.Client.Commands;

namespace Grid.Following.Psync;

/// <summary>A key with its state on both sides. Grid's was read second, and by the Unix time <paramref name="ReadAtMs"/>.</summary>
internal readonly record struct KeyPair(byte[] Key, EntryDigest Source, EntryDigest Local, long ReadAtMs)
{
    /// <summary>Describes the difference, or returns null if there is none or an expiry between the two reads explains it.</summary>
    public string? Describe(bool comparesTimes) => Source.ChangesAtMs <= ReadAtMs ? null : Source.Describe(Local, comparesTimes);
}

/// <summary>Reads the keys of a followed keyspace for a comparison. Thread-safe.</summary>
internal sealed class LocalKeys(IKeyspace keyspace, TimeProvider time)
{
    /// <summary>Bounds the memory of the replies, each of which can have 64 MiB.</summary>
    private const int MaxConcurrentReads = 32;

    private static readonly CallOptions Linearizable = new() { ReadMode = ReadMode.Linearizable };

    private static readonly ReplyParser<EntryDigest> Dump = new(static (ref reply, state) =>
    {
        (long expiry, long nowMs) = ((long, long))state!;
        return reply.Read() is { IsNull: false } dump ? EntryDigest.Of(dump.Text, expiry < 0 ? null : expiry, nowMs) : default;
    })
    { Tolerated = ("LIMIT", EntryDigest.Unreadable) };

    public string Name => keyspace.Name;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    public async IAsyncEnumerable<byte[][]> ScanAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        List<byte[]> page = [];
        await foreach (ScanEntry<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> entry in keyspace
            .ScanAsync(new ScanOptions { KeysOnly = true }, Linearizable, cancellation).ConfigureAwait(false))
        {
            page.Add(entry.Key.ToArray());
            if (page.Count < SourceKeys.PageKeys)
                continue;
            yield return [.. page];
            page.Clear();
        }

        yield return [.. page];
    }

    /// <summary>Adds Grid's state to that of the source.</summary>
    public async Task<List<KeyPair>> PairAsync(byte[][] keys, EntryDigest[] source, CancellationToken cancellation)
    {
        List<KeyPair> pairs = [];
        foreach ((byte[] Key, EntryDigest Source)[] part in keys.Zip(source).Chunk(MaxConcurrentReads))
            pairs.AddRange(await Task.WhenAll(part.Select(one => PairAsync(one.Key, one.Source, cancellation))).ConfigureAwait(false));
        return pairs;
    }

    private async Task<KeyPair> PairAsync(byte[] key, EntryDigest source, CancellationToken cancellation)
    {
        if (!StaleKeys.IsValid(key))
            return new KeyPair(key, source, default, NowMs);
        long expiry = await ReadAsync("PEXPIRETIME"u8, key, Replies.Integer, state: null, cancellation).ConfigureAwait(false);
        EntryDigest local = await ReadAsync("DUMP"u8, key, Dump, (expiry, NowMs), cancellation).ConfigureAwait(false);
        return new KeyPair(key, source, local, NowMs);
    }

    private ValueTask<T> ReadAsync<T>(ReadOnlySpan<byte> name, byte[] key, ReplyParser<T> parser, object? state, CancellationToken token) =>
        ClusterChannel.Of(keyspace).SendAsync(CommandEffect.Read, key, CommandBuilder.Start(name).Add(key), parser, state, Linearizable, token);
}
