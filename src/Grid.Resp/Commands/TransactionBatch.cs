using System.Text;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Encodes the data commands of a transaction as one command for their shard.</summary>
/// <remarks>GRID.MULTI carries each script once, however often it is called by its hash.</remarks>
internal sealed class TransactionBatch(WatchedKeys? watched)
{
    private readonly List<(string Keyspace, int Prefix, ReadOnlyMemory<byte> Remainder)> _commands = [];
    private readonly List<byte[]> _prefixes = [[]];
    private readonly Dictionary<(string Name, byte[] Script), int> _prefixOfScript = [];

    public void Add(string keyspace, RespRequest request) => _commands.Add((keyspace, 0, request.Encoded));

    /// <summary>Adds an EVALSHA as the command <paramref name="name"/> with the script's text.</summary>
    public void Add(string keyspace, RespRequest request, string name, byte[] script)
    {
        if (_prefixOfScript.TryAdd((name, script), _prefixes.Count))
            _prefixes.Add(RespRequest.Build(prefix => prefix.Add(name).Add(script)).Encoded);
        _commands.Add((keyspace, _prefixOfScript[(name, script)], request.EncodedAfter(index: 1)));
    }

    public RespRequest Encode() => RespRequest.Build(Write);

    private void Write(CommandWriter batch)
    {
        batch.Add("GRID.MULTI").Add(_prefixes.Count);
        foreach (byte[] prefix in _prefixes)
            batch.Add(prefix);
        WriteConditions(batch);
        foreach ((string keyspace, int prefix, ReadOnlyMemory<byte> remainder) in _commands)
            batch.Add(keyspace).Add(prefix).Add(remainder.Span);
    }

    private void WriteConditions(CommandWriter batch)
    {
        batch.Add(watched?.Versions.Count ?? 0);
        foreach (((string keyspace, string key), byte[] version) in watched?.Versions ?? [])
            batch.Add(keyspace).Add(Encoding.Latin1.GetBytes(key)).Add("VERSION").Add(version);
    }
}
