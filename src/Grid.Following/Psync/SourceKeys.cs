using System.Runtime.CompilerServices;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>Receives a key's DUMP, which is null if the key does not exist, and its expiry.</summary>
internal delegate ValueTask DumpReceiver(byte[] key, RespReply dump, long? expiryUnixMs);

/// <summary>A key's DUMP, which is null if the key does not exist, and its expiry.</summary>
internal readonly record struct SourceValue(RespReply Dump, long? ExpiryUnixMs);

/// <summary>Reads the keys of one server with ordinary commands. Not thread-safe.</summary>
internal sealed class SourceKeys(SourceConnection connection, Version version, TimeProvider time) : IDisposable
{
    public const int PageKeys = 256;

    private static readonly RespReply Missing = new(RespType.Null);

    private int _database;

    public SourceConnection Connection => connection;

    private bool HasAbsoluteExpiry => version.Major >= 7;

    private long NowMs => time.GetUtcNow().ToUnixTimeMilliseconds();

    public async Task SelectAsync(int database, CancellationToken cancellation)
    {
        if (database != _database)
            await connection.CallAsync(["SELECT", database], cancellation).ConfigureAwait(false);
        _database = database;
    }

    /// <summary>Lists the keys of the followed databases. A key can occur twice, and its database is selected when it is returned.</summary>
    /// <remarks>A node of a cluster can hold keys of other nodes' slots, which no client can read.</remarks>
    public async IAsyncEnumerable<(int Database, byte[][] Keys)> ScanAsync(
        SourceSettings settings, SourcePrimary primary, [EnumeratorCancellation] CancellationToken cancellation)
    {
        SourceInfo info = await SourceInfo.ReadAsync(connection, "keyspace", cancellation).ConfigureAwait(false);
        foreach (int database in info.Databases.Where(database => settings.KeyspaceOf(database) is not null))
        {
            string cursor = "0";
            do
            {
                await SelectAsync(database, cancellation).ConfigureAwait(false);
                RespReply page = await connection.CallAsync(["SCAN", cursor, "COUNT", PageKeys], cancellation).ConfigureAwait(false);
                cursor = page.Items[0].Text;
                yield return (database, [.. page.Items[1].Items.Select(static key => key.Bytes).Where(key => primary.Owns(key))]);
            }
            while (cursor != "0");
        }
    }

    /// <summary>Returns the keys that the selected database lacks.</summary>
    public async Task<byte[][]> FindMissingAsync(byte[][] keys, CancellationToken cancellation)
    {
        Array.ForEach(keys, key => connection.Send("EXISTS", key));
        await connection.FlushAsync(cancellation).ConfigureAwait(false);
        List<byte[]> missing = [];
        foreach (byte[] key in keys)
        {
            if (connection.Require("EXISTS", await connection.ReadReplyAsync(cancellation).ConfigureAwait(false)).Number == 0)
                missing.Add(key);
        }

        return [.. missing];
    }

    /// <summary>Reads keys of the selected database in a pipeline, and holds one value at a time.</summary>
    public async Task DumpAsync(byte[][] keys, DumpReceiver receiver, CancellationToken cancellation)
    {
        Array.ForEach(keys, Request);
        await connection.FlushAsync(cancellation).ConfigureAwait(false);
        foreach (byte[] key in keys)
        {
            RespReply dump = await connection.ReadReplyAsync(cancellation).ConfigureAwait(false);
            (dump, long? expiry) = Interpret(dump, await connection.ReadReplyAsync(cancellation).ConfigureAwait(false));
            await receiver(key, dump, expiry).ConfigureAwait(false);
        }
    }

    public async Task<EntryDigest[]> DigestAsync(byte[][] keys, CancellationToken cancellation)
    {
        List<EntryDigest> digests = [];
        await DumpAsync(keys, Add, cancellation).ConfigureAwait(false);
        return [.. digests];

        ValueTask Add(byte[] key, RespReply dump, long? expiryUnixMs)
        {
            digests.Add(DigestOf(new SourceValue(dump, expiryUnixMs)));
            return default;
        }
    }

    /// <summary>Reads keys and the state of the replication stream in one transaction.</summary>
    public async Task<(SourceInfo Info, EntryDigest[] Digests)> DigestAtomicallyAsync(byte[][] keys, CancellationToken cancellation)
    {
        RequestAtomically(keys);
        await connection.FlushAsync(cancellation).ConfigureAwait(false);
        (SourceInfo info, SourceValue[] values) = await ReadAtomicallyAsync(keys.Length, cancellation).ConfigureAwait(false);
        return (info, Array.ConvertAll(values, DigestOf));
    }

    /// <summary>Buffers a transaction that reads keys and the state of the replication stream.</summary>
    public void RequestAtomically(byte[][] keys)
    {
        connection.Send("MULTI");

        // Large values can use up the size limit of the reply, so they come last.
        connection.Send("INFO", "replication");
        Array.ForEach(keys, Request);
        connection.Send("EXEC");
    }

    /// <summary>Reads the replies to one <see cref="RequestAtomically"/>.</summary>
    public async Task<(SourceInfo Info, SourceValue[] Values)> ReadAtomicallyAsync(int keyCount, CancellationToken cancellation)
    {
        RespReply reply = Missing;
        for (int i = 0; i < (2 * keyCount) + 3; i++)
            reply = connection.Require("a transaction of reads", await connection.ReadReplyAsync(cancellation).ConfigureAwait(false));
        return (
            new SourceInfo(connection.Require("INFO", reply.Items[0]).Text),
            [.. reply.Items.Skip(1).Chunk(2).Select(pair => Interpret(pair[0], pair[1]))]);
    }

    public void Dispose() => connection.Dispose();

    private void Request(byte[] key)
    {
        connection.Send("DUMP", key);
        connection.Send(HasAbsoluteExpiry ? "PEXPIRETIME" : "PTTL", key);
    }

    private SourceValue Interpret(RespReply dump, RespReply expiry) => connection.Require("PTTL", expiry).Number switch
    {
        -2 => new(Missing, null),
        -1 => new(connection.Require("DUMP", dump), null),
        var number => new(connection.Require("DUMP", dump), HasAbsoluteExpiry ? number : NowMs + number),
    };

    private EntryDigest DigestOf(SourceValue entry) =>
        entry.Dump.IsNull ? default : EntryDigest.Of(entry.Dump.Bytes, entry.ExpiryUnixMs, NowMs);
}
