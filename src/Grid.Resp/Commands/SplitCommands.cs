using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>Runs multi-key commands whose keys are on several shards as one call for each shard, which is not atomic.</summary>
/// <remarks>That is needed for a command that is too large for a transaction.</remarks>
internal static class SplitCommands
{
    /// <summary>The memory that a member of an intermediate set counts for, in addition to its bytes.</summary>
    private const int MemberOverheadBytes = 8;

    /// <summary>Splits MGET.</summary>
    public static RespRouter Values { get; } = Deferred(GetValuesAsync);

    /// <summary>Splits MSET, and the commands that reply with a number of keys.</summary>
    public static RespRouter Sum { get; } = Deferred(SumAsync);

    /// <summary>Computes SUNION, SINTER, SDIFF and SINTERCARD at the port, from one set at a time.</summary>
    public static RespRouter Sets { get; } = Deferred(CombineSetsAsync);

    private static RespRouter Deferred(AsyncRespHandler split) => (session, command, _, encoded) =>
        session.Defer(command, new RespRequest(encoded), (_, request, reply) => RunAsync(session, request, split, reply), Scheduling.Exclusive);

    private static Task RunAsync(RespSession session, RespRequest request, AsyncRespHandler split, RespWriter reply)
    {
        session.Server.OnTooLargeToBeAtomic(session.Server.Commands.Resolve(request.Arguments).Spec!.Name);
        return split(session, request, reply);
    }

    /// <summary>Sends each shard the command with only its keys.</summary>
    /// <returns>For each shard, the indexes of its keys among the arguments and its reply.</returns>
    private static async Task<(int[] Keys, byte[] Reply)[]> ScatterAsync(RespSession session, RespRequest request)
    {
        CommandSpec spec = session.Server.Commands.Resolve(request.Arguments).Spec!;
        int step = spec.Keys.Step;
        if ((request.Arguments.Count - 1) % step != 0)
            throw CommandException.WrongArity(spec.Name);
        int[][] parts = [.. ShardCommands.FindKeys(spec, request.Arguments).ToArray()
            .GroupBy(index => session.Server.Data.ShardOf(session.State.Keyspace, request.Arguments[index]))
            .Select(static part => part.ToArray())];
        RespRequest[] requests = [.. parts.Select(keys => RespRequest.Build(command =>
        {
            command.Add(spec.Name);
            foreach (int index in keys.SelectMany(key => Enumerable.Range(key, step)))
                command.Add(request.Arguments[index]);
        }))];
        byte[][] replies = await Task.WhenAll(requests.Select(part => ShardCommands.CallAsync(session, part))).ConfigureAwait(false);
        if (replies.Select(RespErrors.ErrorOf).FirstOrDefault(static error => error is not null) is { } first)
            throw spec.CanWrite && replies.Any(MayHaveChanged) ? RespErrors.PartlyApplied(spec.Name, first) : new CommandException(first);
        return [.. parts.Zip(replies)];
    }

    /// <summary>Returns whether the reply to a part of a write leaves it possible that a key has changed.</summary>
    private static bool MayHaveChanged(byte[] reply) =>
        reply[0] == (byte)RespType.Error ? RespErrors.IsIndeterminate(reply) : !reply.AsSpan().SequenceEqual(":0\r\n"u8);

    private static async Task GetValuesAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        ReadOnlyMemory<byte>[] values = new ReadOnlyMemory<byte>[request.Arguments.Count - 1];
        foreach ((int[] keys, byte[] part) in await ScatterAsync(session, request).ConfigureAwait(false))
        {
            RespReader reader = new(part);
            reader.Read();
            foreach (int index in keys)
                values[index - 1] = part.AsMemory(part.Length - reader.Rest.Length, reader.ReadEncoded().Length);
        }

        reply.Array(values.Length);
        foreach (ReadOnlyMemory<byte> value in values)
            reply.Raw(value.Span);
    }

    private static async Task SumAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        (int[] Keys, byte[] Reply)[] parts = await ScatterAsync(session, request).ConfigureAwait(false);
        if (parts[0].Reply[0] == (byte)RespType.Integer)
            reply.Integer(parts.Sum(static part => new RespReader(part.Reply).Read().Number));
        else
            reply.Ok();
    }

    private static async Task CombineSetsAsync(RespSession session, RespRequest request, RespWriter reply)
    {
        CommandSpec spec = session.Server.Commands.Resolve(request.Arguments).Spec!;
        int[] keys = [.. ShardCommands.FindKeys(spec, request.Arguments)];
        long? limit = spec.Name == "SINTERCARD" ? ParseLimit(request.Arguments.From(keys[^1] + 1)) : null;
        HashSet<string> result = await ReadSetAsync(session, request, keys[0]).ConfigureAwait(false);
        long bytes = SizeOf(result);
        foreach (int index in keys.Skip(1))
        {
            HashSet<string> members = await ReadSetAsync(session, request, index).ConfigureAwait(false);
            if (spec.Name == "SDIFF")
                result.ExceptWith(members);
            else if (spec.Name != "SUNION")
                result.IntersectWith(members);
            else if ((bytes += SizeOf(members.Where(result.Add))) > RespWriter.MaxReplyBytes)
                throw new ReplyTooLargeException();
        }

        if (limit is not null)
        {
            reply.Integer(Math.Min(result.Count, limit.Value));
            return;
        }

        reply.Set(result.Count);
        foreach (string member in result)
            reply.Bulk(Encoding.Latin1.GetBytes(member));
    }

    private static long SizeOf(IEnumerable<string> members) => members.Sum(static member => (long)member.Length + MemberOverheadBytes);

    private static long ParseLimit(CommandArguments options)
    {
        long limit = 0;
        for (int i = 0; i < options.Count; i += 2)
        {
            if (i + 1 == options.Count || !options.Is(i, "LIMIT"u8))
                throw CommandException.Syntax();
            if (!NumberText.TryParse(options[i + 1], out limit) || limit < 0)
                throw new CommandException("ERR LIMIT can't be negative");
        }

        return limit == 0 ? long.MaxValue : limit;
    }

    /// <returns>The members as Latin-1 text.</returns>
    private static async Task<HashSet<string>> ReadSetAsync(RespSession session, RespRequest request, int index)
    {
        RespRequest query = RespRequest.Build(command => command.Add("SMEMBERS").Add(request.Arguments[index]));
        byte[] members = await ShardCommands.CallAsync(session, query).ConfigureAwait(false);
        RespReader reader = new(RespErrors.ThrowIfError(members));
        HashSet<string> set = [];
        for (long left = reader.Read().Number; left > 0; left--)
            set.Add(Encoding.Latin1.GetString(reader.Read().Text));
        return set;
    }
}
