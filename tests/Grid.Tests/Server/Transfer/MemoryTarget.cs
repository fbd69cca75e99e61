using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Core.Tests.Commands;
using Grid.Formats.Collections;
using Grid.Formats.Rdb;
using Grid.Server.Transfer;

namespace Grid.Tests.Server.Transfer;

/// <summary>In-memory keyspaces. Writes take effect after a delay, so that tests can detect reordering.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The engine has only managed memory.")]
internal sealed class MemoryTarget : IImportTarget
{
    private readonly SortedDictionary<string, (byte[] Value, DateTimeOffset? Expiry)> _entries = new(StringComparer.Ordinal);
    private readonly Random _random = new(1);
    private readonly HashSet<string> _writing = [], _refused = [];

    /// <summary>The names of the collections, which are in <see cref="_engine"/>.</summary>
    private readonly SortedSet<string> _collections = new(StringComparer.Ordinal);
    private CommandRig? _engine;

    /// <summary>The percentage of writes that are rejected once and must be retried.</summary>
    public int Refused { get; set; }

    /// <summary>The entries as keyspace/key, value and expiry.</summary>
    public IEnumerable<string> Lines => _entries.Select(entry => $"{entry.Key}={Encoding.Latin1.GetString(entry.Value.Value)}{(entry.Value.Expiry is { } at ? $" until {at.ToUnixTimeMilliseconds()}" : "")}")
        .Concat(_collections.Select(Summarize));

    /// <summary>Runs a command on the collections of the default keyspace, and returns the reply as plain text.</summary>
    public string Run(string command) => RunIn("default")(command);

    public Func<string, string> RunIn(string keyspace) => command => Run(keyspace, command.Split(' ')).ToPlainText();

    /// <summary>Writes all entries, each in the database that an import would map to its keyspace.</summary>
    public void WriteTo(RdbWriter rdb, ListpackDialect dialect)
    {
        RdbCollectionWriter collections = new(rdb, dialect);
        foreach (string name in _entries.Keys.Concat(_collections))
        {
            (string keyspace, string key) = Split(name);
            rdb.WriteSelectDb(keyspace == "default" ? 0 : int.Parse(keyspace[2..]));
            if (_entries.TryGetValue(name, out (byte[] Value, DateTimeOffset? Expiry) entry))
                rdb.WriteEntry(Encoding.Latin1.GetBytes(key), entry.Value, entry.Expiry?.ToUnixTimeMilliseconds() ?? 0);
            else
                ReadPieces(name, collections.Write);
        }
    }

    public void Put(string name, string value) => _entries[name] = (Encoding.Latin1.GetBytes(value), null);

    public ValueTask SetAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, DateTimeOffset? expiry, CancellationToken cancellation)
    {
        (string name, byte[] bytes) = (Name(keyspace, key), value.ToArray());
        return WriteAsync(name, () =>
        {
            Remove(name);
            _entries[name] = (bytes, expiry);
        });
    }

    /// <summary>Unlike other writes, a rejected piece takes effect, as after a lost reply.</summary>
    public ValueTask LoadAsync(string keyspace, ReadOnlySpan<byte> key, ReadOnlySpan<byte> piece, CancellationToken cancellation)
    {
        (string name, string text) = (Name(keyspace, key), Encoding.Latin1.GetString(piece));
        return WriteAsync(name, Load, appliesIfRefused: true);

        void Load()
        {
            if (Run(keyspace, "GRID.LOAD", Split(name).Key, text) is { IsError: true } error)
                throw CommandErrors.Of(error.Text!, keyspace);
            if (!CollectionPiece.Read(Encoding.Latin1.GetBytes(text)).IsLast)
                return;
            _entries.Remove(name);
            _collections.Add(name);
        }
    }

    public ValueTask UnloadAsync(string keyspace, byte[] key, long load, CancellationToken cancellation)
    {
        Run(keyspace, "GRID.UNLOAD", Encoding.Latin1.GetString(key), $"{load}");
        return default;
    }

    public ValueTask<byte[]?> ReadPieceAsync(string keyspace, ReadOnlySpan<byte> key, long rank, CancellationToken cancellation) =>
        new(ReadPiece(Name(keyspace, key), rank));

    public ValueTask DeleteAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation)
    {
        string name = Name(keyspace, key);
        return WriteAsync(name, () => Remove(name));
    }

    public ValueTask<GridEntry<byte[]>> GetAsync(string keyspace, ReadOnlySpan<byte> key, CancellationToken cancellation) =>
        new(_entries.TryGetValue(Name(keyspace, key), out (byte[] Value, DateTimeOffset? Expiry) found) ? new GridEntry<byte[]>(true, found.Value, 1, found.Expiry) : default);

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> KeysAsync(string keyspace, [EnumeratorCancellation] CancellationToken cancellation)
    {
        foreach (string name in _entries.Keys.Concat(_collections).Where(name => name.StartsWith($"{keyspace}/", StringComparison.Ordinal)).ToArray())
        {
            await Task.Yield();
            yield return Encoding.Latin1.GetBytes(name[(keyspace.Length + 1)..]);
        }
    }

    /// <summary>Returns the entry's name, rejecting the same keys as a real grid.</summary>
    private static string Name(string keyspace, ReadOnlySpan<byte> key) => key.Length is > 0 and <= GridLimits.KeyBytesMax
        ? $"{keyspace}/{Encoding.Latin1.GetString(key)}"
        : throw new ArgumentException($"A key of {key.Length} bytes.", nameof(key));

    private static (string Keyspace, string Key) Split(string name) => (name.Split('/', 2)[0], name.Split('/', 2)[1]);

    private Reply Run(string keyspace, params ReadOnlySpan<string> command)
    {
        _engine ??= new CommandRig { NowMs = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() };
        _engine.Keyspace = keyspace;
        return Reply.Parse(_engine.Run(command));
    }

    private void Remove(string name)
    {
        _entries.Remove(name);
        if (_collections.Remove(name))
            Run(Split(name).Keyspace, "DEL", Split(name).Key);
    }

    private byte[]? ReadPiece(string name, long rank) =>
        Run(Split(name).Keyspace, "GRID.PIECE", Split(name).Key, $"{rank}").Text is { } piece ? Encoding.Latin1.GetBytes(piece) : null;

    private void ReadPieces(string name, PieceHandler onPiece)
    {
        for (long rank = 0; ReadPiece(name, rank) is { } piece; rank += CollectionPiece.Read(piece).CountItems())
            onPiece(CollectionPiece.Read(piece));
    }

    private string Summarize(string name)
    {
        (CollectionLines lines, string? summary) = (new(), null);
        ReadPieces(name, (in piece) => summary = lines.Add(piece));
        return $"{name}={summary}";
    }

    private async ValueTask WriteAsync(string name, Action write, bool appliesIfRefused = false)
    {
        bool refused;
        lock (_writing)
        {
            if (!_writing.Add(name))
                throw new InvalidOperationException($"Two writes of {name} are in progress.");

            // Reject each write at most once. Concurrent shards share the random source in any order, and repeated rejections would abort a
            // write.
            refused = !_refused.Remove(name) && _random.Next(100) < Refused && _refused.Add(name);
        }

        await Task.Yield();
        lock (_writing)
        {
            _writing.Remove(name);
            if (!refused || appliesIfRefused)
                write();
        }

        if (refused)
            throw new GridTimeoutException("refused by the test");
    }
}
