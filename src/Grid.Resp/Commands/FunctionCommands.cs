using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>FUNCTION and FCALL. As with scripts, the port sends the library's code with every call.</summary>
/// <remarks>
/// A cluster client sends a change to every node, and the first one applies it for all. On the cluster port, a change therefore succeeds if
/// its result is already in place.
/// </remarks>
/// <param name="engine">The commands that shards run.</param>
internal sealed class FunctionCommands(CommandTable engine)
{
    private const int MaxPatternSteps = 1 << 20;

    private readonly FunctionStore _store = new();

    public RespCommand[] All =>
    [
        Call("FCALL"),
        Call("FCALL_RO"),
        Manage("LOAD", -3, GridPermissions.Write, LoadAsync),
        Manage("DELETE", 3, GridPermissions.Write, DeleteAsync),
        Manage("FLUSH", -2, GridPermissions.Write, FlushAsync),
        Manage("RESTORE", -3, GridPermissions.Write, RestoreAsync),
        Manage("DUMP", 2, GridPermissions.Read, DumpAsync),
        Manage("LIST", -2, GridPermissions.Read, ListAsync),
        Manage("STATS", 2, GridPermissions.Read, CountAsync),
    ];

    /// <summary>Returns a subcommand that needs permissions on the keyspace of the functions.</summary>
    private static RespCommand Manage(string name, int arity, GridPermissions needed, AsyncRespHandler handler)
    {
        return new RespCommand($"FUNCTION {name}", arity)
        {
            Guard = (session, _, _) => Demand(session),
            AsyncHandler = (session, request, reply) =>
            {
                Demand(session);
                return handler(session, request, reply);
            },
        };

        void Demand(RespSession session) => session.Server.Demand(session.State, needed, $"FUNCTION {name}", FunctionStore.Keyspace);
    }

    private static string WordAt(RespRequest request, int index) => CommandException.Quote(request.Arguments[index]).ToUpperInvariant();

    private static void CheckMaxArguments(RespRequest request, int count)
    {
        if (request.Arguments.Count > count)
            throw CommandException.SubcommandSyntax(request.Arguments[1], "FUNCTION");
    }

    /// <summary>On the cluster port, leaves out the libraries that are loaded with the same code.</summary>
    private static IReadOnlyList<FunctionLibrary> FindNew(RespSession session, FunctionCatalog old, IReadOnlyList<FunctionLibrary> added) =>
        session.State.Role == PortRole.Cluster
            ? [.. added.Where(library => !old.Libraries.Any(loaded => loaded.Code.AsSpan().SequenceEqual(library.Code)))]
            : added;

    private static (byte[]? Pattern, bool WithCode) ParseListOptions(CommandArguments arguments)
    {
        (byte[]? pattern, bool withCode) = (null, false);
        for (int i = 2; i < arguments.Count; i++)
        {
            if (!withCode && arguments.Is(i, "WITHCODE"u8))
                withCode = true;
            else if (pattern is null && arguments.Is(i, "LIBRARYNAME"u8))
                pattern = ++i < arguments.Count ? arguments[i].ToArray() : throw new CommandException("ERR library name argument was not given");
            else
                throw new CommandException($"ERR Unknown argument {CommandException.Quote(arguments[i])}");
        }

        return (pattern, withCode);
    }

    private static void Write(RespWriter reply, FunctionLibrary library, bool withCode)
    {
        reply.Map(withCode ? 4 : 3);
        reply.Field("library_name").Bulk(library.Name);
        reply.Field("engine").Bulk("LUA");
        reply.Field("functions").Array(library.Functions.Length);
        foreach ((string name, byte[]? description, string[] flags) in library.Functions)
        {
            reply.Map(3);
            reply.Field("name").Bulk(name);
            if (description is null)
                reply.Field("description").Null();
            else
                reply.Field("description").Bulk(description);
            reply.Field("flags").Set(flags.Length);
            Array.ForEach(flags, flag => reply.Status(Encoding.ASCII.GetBytes(flag)));
        }

        if (withCode)
            reply.Field("library_code").Bulk(library.Code);
    }

    private RespCommand Call(string name) => ScriptLoading.WithCode(name, engine.Find(Encoding.ASCII.GetBytes($"GRID.{name}"))!, _store);

    private async Task LoadAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        int last = request.Arguments.Count - 1;
        for (int i = 2; i < last; i++)
        {
            if (WordAt(request, i) != "REPLACE")
                throw new CommandException($"ERR Unknown option given: {CommandException.Quote(request.Arguments[i])}");
        }

        FunctionLibrary library = await _store.DescribeAsync(session, request.Arguments[last].ToArray()).ConfigureAwait(false);
        if (last > 2)
            session.Audit($"FUNCTION LOAD REPLACE {library.Name}");
        await _store.ChangeAsync(session, old => old.With(FindNew(session, old, [library]), replaces: last > 2)).ConfigureAwait(false);
        reply.Bulk(library.Name);
    }

    private async Task DeleteAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        string name = Encoding.Latin1.GetString(request.Arguments[2]);
        session.Audit($"FUNCTION DELETE {name}");
        await _store.ChangeAsync(session, old => old.Contains(name) || session.State.Role == PortRole.Cluster
            ? new FunctionCatalog(old.Libraries.Where(library => library.Name != name))
            : throw new CommandException("ERR Library not found")).ConfigureAwait(false);
        reply.Ok();
    }

    private async Task FlushAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CheckMaxArguments(request, 3);
        if (request.Arguments.Count == 3 && WordAt(request, 2) is not ("SYNC" or "ASYNC"))
            throw new CommandException("ERR FUNCTION FLUSH only supports SYNC|ASYNC option");
        session.Audit("FUNCTION FLUSH");
        await _store.ChangeAsync(session, static empty => empty, keepsOld: false).ConfigureAwait(false);
        reply.Ok();
    }

    private async Task RestoreAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CheckMaxArguments(request, 4);
        string policy = request.Arguments.Count > 3 ? WordAt(request, 3) : "APPEND";
        if (policy is not ("APPEND" or "REPLACE" or "FLUSH"))
            throw new CommandException("ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.");
        FunctionCatalog restored = await _store.ParseAsync(session, request.Arguments[2].ToArray()).ConfigureAwait(false);
        if (policy != "APPEND")
            session.Audit($"FUNCTION RESTORE {policy}");
        await _store.ChangeAsync(session, Merge, keepsOld: policy != "FLUSH").ConfigureAwait(false);
        reply.Ok();

        FunctionCatalog Merge(FunctionCatalog old)
        {
            IReadOnlyList<FunctionLibrary> added = FindNew(session, old, restored.Libraries);
            return policy == "APPEND" && added.FirstOrDefault(one => old.Contains(one.Name)) is { } taken
                ? throw new CommandException($"ERR Library {taken.Name} already exists")
                : old.With(added, replaces: true);
        }
    }

    private async Task DumpAsync(RespSession session, RespRequest request, RespWriter reply) =>
        reply.Bulk((await _store.ReadAsync(session).ConfigureAwait(false)).Payload);

    private async Task ListAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        (byte[]? pattern, bool withCode) = ParseListOptions(request.Arguments);
        FunctionCatalog catalog = await _store.ReadAsync(session).ConfigureAwait(false);
        FunctionLibrary[] listed = [.. catalog.Libraries.Where(
            library => pattern is null || Glob.IsMatch(pattern, Encoding.ASCII.GetBytes(library.Name), MaxPatternSteps, out _))];
        reply.Array(listed.Length);
        Array.ForEach(listed, library => Write(reply, library, withCode));
    }

    private async Task CountAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        FunctionCatalog catalog = await _store.ReadAsync(session).ConfigureAwait(false);
        reply.Map(2);
        reply.Field("running_script").Null();
        reply.Field("engines").Map(1);
        reply.Field("LUA").Map(2);
        reply.Field("libraries_count").Integer(catalog.Libraries.Count);
        reply.Field("functions_count").Integer(catalog.Libraries.Sum(static library => library.Functions.Length));
    }
}
