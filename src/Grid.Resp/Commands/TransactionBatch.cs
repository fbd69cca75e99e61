using System.Text;
using Grid.Client;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Encodes the data commands of a transaction as one command for their shard.</summary>
/// <remarks>
/// GRID.MULTI carries each script once, however often it is called by its hash. It needs format level 3, so until the cluster has that, a
/// transaction repeats its scripts in a GRID.BATCH if they fit.
/// </remarks>
internal sealed class TransactionBatch(WatchedKeys? watched)
{
    /// <summary>Covers the length prefixes of a command in a batch, and the other arguments of a condition.</summary>
    private const int MaxOverhead = 32;

    private readonly List<(string Keyspace, int Prefix, ReadOnlyMemory<byte> Remainder)> _commands = [];
    private readonly List<byte[]> _prefixes = [[]];
    private readonly Dictionary<(string Name, byte[] Script), int> _prefixOfScript = [];
    private bool _repeatsScript;

    public void Add(string keyspace, RespRequest request) => _commands.Add((keyspace, 0, request.Encoded));

    /// <summary>Adds an EVALSHA as the command <paramref name="name"/> with the script's text.</summary>
    public void Add(string keyspace, RespRequest request, string name, byte[] script)
    {
        if (_prefixOfScript.TryAdd((name, script), _prefixes.Count))
            _prefixes.Add(RespRequest.Build(prefix => prefix.Add(name).Add(script)).Encoded);
        else
            _repeatsScript = true;
        _commands.Add((keyspace, _prefixOfScript[(name, script)], request.EncodedAfter(index: 1)));
    }

    /// <summary>Returns the command, and the format level that it needs or 0.</summary>
    public (RespRequest Request, int FormatLevel) Encode(int clusterLevel) =>
        _repeatsScript && (clusterLevel >= FormatLevels.Extended || MaxExpandedBytes() > GridLimits.ValueBytesMax)
            ? (RespRequest.Build(WriteShared), FormatLevels.Extended)
            : (RespRequest.Build(WriteExpanded), 0);

    private long MaxExpandedBytes() => MaxOverhead
        + _commands.Sum(command => SizeOf(command.Keyspace, _prefixes[command.Prefix].Length + command.Remainder.Length))
        + (watched?.Versions.Keys.Sum(static key => SizeOf(key.Keyspace, key.Key.Length)) ?? 0);

    private static long SizeOf(string keyspace, int bytes) => MaxOverhead + Encoding.UTF8.GetByteCount(keyspace) + bytes;

    private void WriteShared(CommandWriter batch)
    {
        batch.Add("GRID.MULTI").Add(_prefixes.Count);
        foreach (byte[] prefix in _prefixes)
            batch.Add(prefix);
        WriteConditions(batch);
        foreach ((string keyspace, int prefix, ReadOnlyMemory<byte> remainder) in _commands)
            batch.Add(keyspace).Add(prefix).Add(remainder.Span);
    }

    private void WriteExpanded(CommandWriter batch)
    {
        WriteConditions(batch.Add("GRID.BATCH").Add("MULTI"));
        foreach ((string keyspace, int prefix, ReadOnlyMemory<byte> remainder) in _commands)
            batch.Add(keyspace).Add(prefix == 0 ? remainder.Span : [.. _prefixes[prefix], .. remainder.Span]);
    }

    private void WriteConditions(CommandWriter batch)
    {
        batch.Add(watched?.Versions.Count ?? 0);
        foreach (((string keyspace, string key), byte[] version) in watched?.Versions ?? [])
            batch.Add(keyspace).Add(Encoding.Latin1.GetBytes(key)).Add("VERSION").Add(version);
    }
}
