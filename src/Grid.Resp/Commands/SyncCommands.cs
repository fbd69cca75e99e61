using System.Security.Cryptography;
using System.Text;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Formats.Rdb;
using Grid.Resp.Hosting;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>SYNC and REPLCONF, with which tools download an RDB file. The connection closes after the file.</summary>
internal sealed class SyncCommands
{
    /// <summary>A file that starts with its length must be built in memory.</summary>
    public const int MaxBufferedBytes = 64 << 20;

    /// <summary>The unwritten output from which the export waits for the client.</summary>
    public const int MaxOutputBytes = 4 << 20;

    private const int MarkLength = 40;

    private static readonly TimeSpan PollPeriod = TimeSpan.FromMilliseconds(5);

    /// <summary>1 while the silo sends a file. Each export makes the shards keep the entries that change meanwhile.</summary>
    private int _isRunning;

    public RespCommand[] All =>
    [
        new("REPLCONF", -1) { Handler = Configure, Permissions = GridPermissions.Export, Traits = CommandTraits.NotInTransaction },
        new("SYNC", 1)
        {
            AsyncHandler = SyncAsync,
            Scheduling = Scheduling.Blocking,
            Permissions = GridPermissions.Export,
            Traits = CommandTraits.NotInTransaction | CommandTraits.NeverMuted,
        },
    ];

    private static void Configure(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count % 2 == 0)
            throw CommandException.Syntax();
        for (int i = 1; i < arguments.Count; i += 2)
            session.State.Sync |= Parse(Lowercase(arguments[i]), Lowercase(arguments[i + 1]));
        reply.Ok();

        static string Lowercase(ReadOnlySpan<byte> text) => CommandException.Quote(text).ToLowerInvariant();
    }

    private static SyncOptions Parse(string option, string value) => (option, value) switch
    {
        ("capa", "eof") => SyncOptions.EndMark,
        ("rdb-only", "1") => SyncOptions.OnlyFile,
        ("capa", _) or ("rdb-only", "0") => SyncOptions.None,
        ("listening-port" or "ip-address", _) => SyncOptions.Replica,
        ("rdb-filter-only", "functions") => SyncOptions.WithoutKeys,
        ("rdb-filter-only", "") => SyncOptions.WithoutKeys | SyncOptions.WithoutFunctions,
        ("version", _) => Version.TryParse(value, out Version? version) && version.Major >= 9 ? SyncOptions.Valkey : SyncOptions.None,
        _ => throw new CommandException($"ERR Unrecognized REPLCONF option: {option} {value}"),
    };

    private static void Check(ClientState state)
    {
        // A replica would load the file again and again, and serve old data in between.
        if ((state.Sync & (SyncOptions.Replica | SyncOptions.OnlyFile)) == SyncOptions.Replica)
            throw new CommandException("ERR Grid sends a snapshot but no stream of writes, so it can't have replicas. Use redis-cli --rdb.");
        if (state.IsSubscribed || state.Monitor is not null || state.Tracker is not null)
            throw new CommandException("ERR SYNC needs a connection that receives no messages.");
    }

    private static async Task<SnapshotContents> GetContentsAsync(RespSession session)
    {
        SyncOptions options = session.State.Sync;
        FunctionCatalog functions = options.HasFlag(SyncOptions.WithoutFunctions)
            ? FunctionCatalog.Empty
            : await new FunctionStore().ReadAsync(session).ConfigureAwait(false);
        return new SnapshotContents(
            HasKeys: !options.HasFlag(SyncOptions.WithoutKeys),
            [.. functions.Libraries.Select(static library => library.Code)],
            options.HasFlag(SyncOptions.Valkey) ? FieldExpiryEncoding.Valkey : FieldExpiryEncoding.Redis);
    }

    private static async Task SendWithLengthAsync(RespSession session, SnapshotContents contents)
    {
        using MemoryStream file = new();
        await session.Server.Data.ExportAsync(contents, WriteAsync, session.Disconnected).ConfigureAwait(false);
        await SendAsync(session, Encoding.ASCII.GetBytes(FormattableString.Invariant($"${file.Length}\r\n"))).ConfigureAwait(false);
        await SendAsync(session, file.GetBuffer().AsMemory(0, (int)file.Length)).ConfigureAwait(false);

        ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation) => file.Length + bytes.Length <= MaxBufferedBytes
            ? file.WriteAsync(bytes, cancellation)
            : throw CommandException.Limit($"a snapshot above {MaxBufferedBytes >> 20} MiB needs REPLCONF capa eof, which redis-cli --rdb sends");
    }

    /// <summary>After a failure in the middle of the file, the connection closes without the mark, so that the client reports an error.</summary>
    private static async Task SendWithMarkAsync(RespSession session, SnapshotContents contents)
    {
        (string mark, bool hasStarted) = (RandomNumberGenerator.GetHexString(MarkLength, lowercase: true), false);
        try
        {
            await session.Server.Data.ExportAsync(contents, WriteAsync, session.Disconnected).ConfigureAwait(false);
            await SendAsync(session, Encoding.ASCII.GetBytes(mark)).ConfigureAwait(false);
        }
        catch (Exception failure) when (hasStarted && failure is not OperationCanceledException)
        {
            session.Peer.Close($"its SYNC failed: {session.Server.Describe(failure)}");
        }

        async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, CancellationToken cancellation)
        {
            if (!hasStarted)
                await SendAsync(session, Encoding.ASCII.GetBytes($"$EOF:{mark}\r\n")).ConfigureAwait(false);
            hasStarted = true;
            await SendAsync(session, bytes).ConfigureAwait(false);
        }
    }

    /// <summary>Sends bytes ahead of the command's own reply, which is empty, once the earlier replies are complete.</summary>
    private static async ValueTask SendAsync(RespSession session, ReadOnlyMemory<byte> bytes)
    {
        TimeProvider time = session.Server.Time;
        for (int count; !bytes.IsEmpty; bytes = bytes[count..])
        {
            for (long since = time.GetTimestamp(); session.Replies.Bytes >= MaxOutputBytes || session.Replies.Count > 1;)
            {
                if (time.GetElapsedTime(since) >= RespSession.StallTimeout)
                    session.Peer.Close($"the client has not read its snapshot for {RespSession.StallTimeout.TotalSeconds} s");
                await Task.Delay(PollPeriod, time, session.Disconnected).ConfigureAwait(false);
            }

            count = Math.Min(bytes.Length, MaxOutputBytes);
            session.Replies.Append(bytes.Span[..count], isMessage: true);
        }
    }

    private async Task SyncAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        Check(session.State);
        if (Interlocked.Exchange(ref _isRunning, 1) == 1)
            throw new CommandException("TRYAGAIN This silo is already sending a snapshot.");
        try
        {
            session.Server.Audit.Exports(session.State.User, "SYNC");
            SnapshotContents contents = await GetContentsAsync(session).ConfigureAwait(false);
            bool hasMark = session.State.Sync.HasFlag(SyncOptions.EndMark);
            await (hasMark ? SendWithMarkAsync(session, contents) : SendWithLengthAsync(session, contents)).ConfigureAwait(false);
            session.End();
        }
        catch (OperationCanceledException) when (session.Disconnected.IsCancellationRequested)
        {
            // A client that has only finished sending sees a file without an end.
            session.End();
        }
        finally
        {
            Volatile.Write(ref _isRunning, 0);
        }
    }
}
