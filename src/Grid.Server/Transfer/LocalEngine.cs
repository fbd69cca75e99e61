using System.Globalization;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Collections;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Replication.Copies;
using Grid.Replication.Sessions;
using Grid.Server.Formatting;
using Grid.Storage;

namespace Grid.Server.Transfer;

/// <summary>Runs commands on numbered databases in this process. Nothing expires, as on a server that loads its log. Not thread-safe.</summary>
internal sealed class LocalEngine : IShardRules, IDisposable
{
    private const int MaintenanceSteps = 16;

    private readonly ShardStore _store = new(new PagePool());
    private readonly SessionTable _sessions = new();
    private readonly ReusableBuffer _command = new();
    private readonly ReusableBuffer _reply = new();
    private readonly ReusableBuffer _changes = new();
    private readonly ReusableBuffer _mutation = new();
    private readonly CommandContext _context;
    private readonly TimeProvider _time;
    private ulong _version;

    public LocalEngine(TimeProvider time) => (_time, _context) = (time, new CommandContext(new Transaction(_store, this) { IsReplay = true }));

    /// <summary>Returns the name under which commands can refer to a database.</summary>
    public static string KeyspaceOf(int database) => database.ToString(CultureInfo.InvariantCulture);

    /// <summary>Runs an encoded command. The reply is valid until the next call.</summary>
    public RespValue Run(int database, ReadOnlySpan<byte> command)
    {
        Transaction transaction = _context.Transaction;
        _reply.Clear();
        transaction.Begin(_time.GetUtcNow().ToUnixTimeMilliseconds(), wallAheadMs: 0, isReadOnly: false);
        try
        {
            _context.Run(new CommandCall(CommandHost.Default, KeyspaceOf(database), 0), command, new RespWriter(_reply.Buffer, false), seed: 0);
            if (transaction.HasChanges)
                Commit(transaction);
        }
        finally
        {
            transaction.End();
        }

        _store.Maintain(MaintenanceSteps);
        return new RespReader(_reply.Buffer.Span).Read();
    }

    /// <summary>Finds an entry. The view is valid until the next change.</summary>
    public bool TryGet(int database, ReadOnlySpan<byte> key, out EntryView entry) =>
        Keyspace(KeyspaceOf(database)).TryGet(key, KeyHash.Compute(key), nowMs: 0, out entry);

    public void Set(int database, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long expiryUnixMs) =>
        Keyspace(KeyspaceOf(database)).Set(key, KeyHash.Compute(key), value, expiryUnixMs, ++_version);

    public void Delete(int database, ReadOnlySpan<byte> key) => Keyspace(KeyspaceOf(database)).Delete(key, KeyHash.Compute(key), ++_version);

    /// <summary>Adds a piece from a <see cref="PieceBuilder"/>.</summary>
    /// <exception cref="MalformedException">The piece is invalid.</exception>
    public void Load(int database, in CollectionPiece piece)
    {
        RespValue reply = Run(database, Start("GRID.LOAD"u8).Add(piece.Key).Add(piece.ToArray()).Written);
        if (reply.Type == RespType.Error)
            throw new MalformedException($"The collection '{EntryText.Line(piece.Key)}' is invalid: {EntryText.Line(reply.Text)}");
    }

    /// <summary>Returns the encoded piece of a collection that starts at a rank.</summary>
    public byte[] ReadPiece(int database, ReadOnlySpan<byte> key, long rank) =>
        Run(database, Start("GRID.PIECE"u8).Add(key).Add(rank).Written).Text.ToArray();

    public void Dispose() => _store.Dispose();

    bool IShardRules.Owns(string keyspace, ReadOnlySpan<byte> key) => true;

    long IShardRules.DefaultTimeToLiveMs(string keyspace) => 0;

    private CommandWriter Start(ReadOnlySpan<byte> name)
    {
        _command.Clear();
        return new CommandWriter(_command.Buffer).Add(name);
    }

    private Storage.Keyspace Keyspace(string name) => _store.Find(name) ?? _store.GetOrCreate(_store.Keyspaces.Count, name);

    private void Commit(Transaction transaction)
    {
        transaction.WriteChanges(_changes.Buffer, name => Keyspace(name).Id);
        Span<byte> log = _mutation.Buffer.GetSpan(Mutation.LengthMax(0, _changes.Buffer.Length));
        Mutation.WriteCompound(log, keyspace: 0, routingHash: 0, _changes.Buffer.Span, origin: default, result: 0, reply: []);
        MutationApplier.Apply(_store, _sessions, Mutation.Read(log), ++_version);
        _changes.Clear();
        _mutation.Clear();
    }
}
