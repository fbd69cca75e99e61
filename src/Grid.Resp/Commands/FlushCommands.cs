using Grid.Client;
using Grid.Commands.Databases;
using Grid.Resp.Sessions;
using Grid.Security.Users;

namespace Grid.Resp.Commands;

/// <summary>FLUSHDB and FLUSHALL. Each shard of each keyspace is cleared separately.</summary>
internal static class FlushCommands
{
    public static RespCommand[] All =>
    [
        Create("FLUSHDB", static (_, keyspace) => [keyspace]),
        Create("FLUSHALL", static (state, _) => state.Databases),
    ];

    /// <summary>Returns whether the clear of a keyspace with data on <paramref name="shards"/> may have removed anything.</summary>
    internal static bool MayHaveChanged(Task clear, int[] shards) => clear.Exception?.InnerException switch
    {
        GridManyException many => shards.Except(many.Failures.Where(static part => part.Error is not GridIndeterminateException)
            .Select(static part => part.Index)).Any(),
        null or GridIndeterminateException => true,
        _ => false,
    };

    /// <param name="name">The command's name.</param>
    /// <param name="targets">Returns the keyspaces to clear, given the selected one.</param>
    private static RespCommand Create(string name, Func<ClientState, string, IReadOnlyList<string>> targets)
    {
        return new RespCommand(name, -1)
        {
            Guard = (session, keyspace, _) => Authorize(session, keyspace),
            AsyncHandler = async (session, request, reply) =>
            {
                DatabaseCalls.CheckFlushOptions(request.Arguments);
                IReadOnlyList<string> keyspaces = Authorize(session, session.State.Keyspace);
                session.Audit(DatabaseCalls.DescribeIfDestructive(request.Arguments, session.State.Keyspace)!);
                await ClearAsync(session.Server, name, keyspaces).ConfigureAwait(false);
                reply.Ok();
            },
        };

        IReadOnlyList<string> Authorize(RespSession session, string selected)
        {
            IReadOnlyList<string> keyspaces = targets(session.State, selected);
            foreach (string keyspace in keyspaces)
                session.Server.Demand(session.State, GridPermissions.Delete, name, keyspace);
            return keyspaces;
        }
    }

    private static async Task ClearAsync(RespServer server, string name, IReadOnlyList<string> keyspaces)
    {
        Task[] clears = [.. keyspaces.Select(keyspace => server.Data.GetKeyspace(keyspace).ClearAsync().AsTask())];
        try
        {
            await Task.WhenAll(clears).ConfigureAwait(false);
        }
        catch (Exception failure) when (clears.Zip(keyspaces.Select(server.Data.ShardsOf), MayHaveChanged).Contains(true))
        {
            throw RespErrors.PartlyApplied(name, server.Describe(failure));
        }
    }
}
