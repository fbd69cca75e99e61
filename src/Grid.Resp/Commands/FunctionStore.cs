using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Rdb;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>
/// The cluster's function libraries, and this silo's copy of them. They are one ordinary string in the format of FUNCTION DUMP, so they are
/// replicated, saved and backed up like any entry.
/// </summary>
/// <remarks>
/// A copy can be used for <see cref="Lease"/> from the start of the read that confirmed it, and a change waits that long before it replies.
/// After the reply, no silo starts a call of the old code. Thread-safe.
/// </remarks>
internal sealed class FunctionStore : ICodeSource
{
    public const string Keyspace = FunctionEntry.Keyspace;

    public static readonly TimeSpan Lease = TimeSpan.FromMilliseconds(100);

    private const int MaxAttempts = 16;

    private readonly Lock _lock = new();
    private volatile Copy? _copy;

    /// <summary>The latest libraries that this silo has read.</summary>
    public FunctionCatalog Catalog => _copy?.Catalog ?? FunctionCatalog.Empty;

    public static ReadOnlySpan<byte> Key => FunctionEntry.Key;

    /// <summary>Sends a command on <see cref="Keyspace"/> with the port's own permissions.</summary>
    /// <returns>The reply, which may be an error.</returns>
    public static Task<byte[]> CallAsync(RespSession session, ReadOnlySpan<byte> key, bool isWrite, Action<CommandWriter> command)
    {
        ShardCall call = new(session, Keyspace, session.Server.Data.ShardOf(Keyspace, key), key, isWrite);
        OperationKind kind = isWrite ? OperationKind.WriteCommand : OperationKind.ReadCommand;
        return session.CallAsync(call, new Operation { Kind = kind, Key = key, Value = RespRequest.Build(command).Encoded });
    }

    /// <summary>Returns the text of a reply, or null.</summary>
    /// <exception cref="CommandException">The reply is an error.</exception>
    public static byte[]? TextOf(byte[] reply) => new RespReader(RespErrors.ThrowIfError(reply)).Read() is { IsNull: false } value ? value.Text.ToArray() : null;

    public bool IsReady(RespSession session, CommandArguments arguments) => _copy is { } copy && session.Server.Time.GetElapsedTime(copy.ReadAt) < Lease;

    Task ICodeSource.FetchAsync(RespSession session, RespRequest request) => ReadAsync(session);

    /// <summary>The library takes the place of the function's name, which follows the other arguments.</summary>
    void ICodeSource.WriteArguments(RespSession session, CommandArguments arguments, CommandWriter command)
    {
        FunctionLibrary library = Catalog.Find(arguments[1]) ?? throw new CommandException("ERR Function not found");
        command.Add(library.Code).AddFrom(arguments, 2).Add(arguments[1]);
    }

    /// <summary>Reads the current libraries. If they have not changed, it transfers only their checksum.</summary>
    public async Task<FunctionCatalog> ReadAsync(RespSession session)
    {
        (long startedAt, FunctionCatalog catalog) = (session.Server.Time.GetTimestamp(), Catalog);
        byte[] checksum = TextOf(await CallAsync(
            session, Key, isWrite: false, static get => get.Add("GETRANGE").Add(Key).Add(-RdbFormat.ChecksumBytes).Add(-1)).ConfigureAwait(false))!;
        if (checksum.Length == 0)
            catalog = FunctionCatalog.Empty;
        else if (!catalog.Payload.AsSpan().EndsWith(checksum))
            catalog = await ParseAsync(session, await GetAsync(session).ConfigureAwait(false)).ConfigureAwait(false);
        Keep(new Copy(catalog, startedAt));
        return catalog;
    }

    /// <summary>Changes the libraries atomically.</summary>
    /// <param name="session">The connection.</param>
    /// <param name="change">Returns the new libraries. It is called again after a concurrent change.</param>
    /// <param name="keepsOld">If false, it gets no libraries, so that even a corrupt entry can be replaced.</param>
    public async Task ChangeAsync(RespSession session, Func<FunctionCatalog, FunctionCatalog> change, bool keepsOld = true)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            (long startedAt, byte[]? stored) = (session.Server.Time.GetTimestamp(), await GetAsync(session).ConfigureAwait(false));
            FunctionCatalog changed = change(keepsOld ? await ParseAsync(session, stored).ConfigureAwait(false) : FunctionCatalog.Empty);
            if (changed.Payload.AsSpan().SequenceEqual(stored ?? FunctionCatalog.Empty.Payload))
                return;
            if (!await TryReplaceAsync(session, stored, changed).ConfigureAwait(false))
                continue;
            Keep(new Copy(changed, startedAt));

            // The margin covers clocks that run at different rates.
            await Task.Delay(Lease * 1.1, session.Server.Time).ConfigureAwait(false);
            return;
        }

        throw new CommandException("TRYAGAIN Other clients keep changing the functions. Nothing was changed");
    }

    /// <summary>Returns the libraries in a payload of FUNCTION DUMP.</summary>
    /// <exception cref="CommandException">The payload or a library is invalid.</exception>
    public async Task<FunctionCatalog> ParseAsync(RespSession session, byte[]? payload)
    {
        List<FunctionLibrary> libraries = [];
        foreach (byte[] code in payload is null ? [] : Split(payload))
            libraries.Add(await DescribeAsync(session, code).ConfigureAwait(false));
        return new FunctionCatalog(libraries);
    }

    /// <summary>Finds the functions of a library. Unless this silo knows the code, a shard runs it, under the limits of scripts.</summary>
    /// <exception cref="CommandException">The library is invalid.</exception>
    public async Task<FunctionLibrary> DescribeAsync(RespSession session, byte[] code)
    {
        if (Catalog.Libraries.FirstOrDefault(library => library.Code.AsSpan().SequenceEqual(code)) is { } known)
            return known;
        Task<byte[]> call = CallAsync(session, Key, isWrite: false, command => command.Add("GRID.LIBRARY").Add(code));
        return FunctionLibrary.Parse(code, RespErrors.ThrowIfError(await call.ConfigureAwait(false)));
    }

    private static async Task<byte[]?> GetAsync(RespSession session) =>
        TextOf(await CallAsync(session, Key, isWrite: false, static get => get.Add("GET").Add(Key)).ConfigureAwait(false));

    /// <summary>Writes the libraries unless the entry has changed. Without libraries there is no entry, so the cluster can be empty.</summary>
    private static async Task<bool> TryReplaceAsync(RespSession session, byte[]? stored, FunctionCatalog changed)
    {
        byte[] reply = await CallAsync(session, Key, isWrite: true, command => _ = (stored, changed.Libraries.Count) switch
        {
            (null, _) => command.Add("SET").Add(Key).Add(changed.Payload).Add("NX"),
            (_, 0) => command.Add("DELIFEQ").Add(Key).Add(stored),
            _ => command.Add("SET").Add(Key).Add(changed.Payload).Add("IFEQ").Add(stored),
        }).ConfigureAwait(false);
        return new RespReader(RespErrors.ThrowIfError(reply)).Read() is { Type: RespType.Status } or { Number: 1 };
    }

    private static List<byte[]> Split(byte[] payload)
    {
        try
        {
            return FunctionPayload.Read(payload, FunctionCatalog.MaxBytes);
        }
        catch (RdbFormatException)
        {
            throw new CommandException("ERR DUMP payload version or checksum are wrong");
        }
    }

    private void Keep(Copy copy)
    {
        lock (_lock)
            _copy = _copy is null || _copy.ReadAt <= copy.ReadAt ? copy : _copy;
    }

    /// <summary>Libraries that were current at some time after the timestamp <paramref name="ReadAt"/>.</summary>
    private sealed record Copy(FunctionCatalog Catalog, long ReadAt);
}
