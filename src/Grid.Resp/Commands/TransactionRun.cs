using System.Text;
using Grid.Commands.Databases;
using Grid.Commands.Transactions;
using Grid.Formats.Commands;
using Grid.Resp.Protocol;
using Grid.Resp.Sessions;

namespace Grid.Resp.Commands;

/// <summary>
/// One EXEC. Its data commands run atomically as one batch. The port's own commands, such as PUBLISH, run afterward if the batch did,
/// and the replies are merged in the queued order. A command on a whole database is part of the batch only if a data command follows it,
/// because the port's own variant has no limit on the number of keys.
/// </summary>
internal sealed class TransactionRun
{
    private readonly RespSession _session;
    private readonly List<Step> _steps = [];
    private readonly WatchedKeys? _watched;
    private readonly (string Keyspace, byte[] Key)? _route;

    /// <exception cref="CommandException">A command is refused.</exception>
    public TransactionRun(RespSession session, QueuedTransaction transaction, WatchedKeys? watched)
    {
        (_session, _watched) = (session, watched);
        int lastData = transaction.Commands.FindLastIndex(static queued => queued.Command is { Spec: not null, AsyncHandler: null });
        foreach ((RespCommand command, RespRequest request, string keyspace) in transaction.Commands)
        {
            Readmit(command, request, keyspace);
            _steps.Add(command.Spec is null || _steps.Count > lastData ? new Step(command, request, keyspace) : Plan(command, request, keyspace));
        }

        // The batch goes to a shard that it writes, because every other shard that it writes must log twice.
        _route = FirstKey(needsWrite: true) ?? FirstKey(needsWrite: false);
        if (_route is null && watched?.Versions.Keys.FirstOrDefault() is ({ } watchedKeyspace, var key))
            _route = (watchedKeyspace, Encoding.Latin1.GetBytes(key));
        if (_route is null && _steps.Find(static step => step.IsAtShard) is { } keyless)
            _route = (keyless.Keyspace, ShardCommands.NoKey.ToArray());
    }

    /// <summary>The port's own commands use the connection's state, so no other command may run before they have.</summary>
    public Scheduling Scheduling => _steps.TrueForAll(static step => step.IsAtShard) ? Scheduling.Concurrent : Scheduling.Exclusive;

    public async Task RunAsync(RespWriter reply)
    {
        byte[] results = _route is null ? "*0\r\n"u8.ToArray() : RespErrors.ThrowIfError(await SendAsync().ConfigureAwait(false));
        if (results[0] == (byte)RespType.Integer)
        {
            reply.NullArray();
            return;
        }

        int position = results.AsSpan().IndexOf((byte)'\n') + 1;
        reply.Array(_steps.Count);
        foreach (Step step in _steps)
        {
            if (step.IsAtShard)
                position += CopyValue(results.AsSpan(position), reply);
            else if (step.Error is not null)
                reply.Error(step.Error);
            else
                await RunAtPortAsync(step, reply).ConfigureAwait(false);
        }
    }

    private int CopyValue(ReadOnlySpan<byte> values, RespWriter reply)
    {
        ReadOnlySpan<byte> value = new RespReader(values).ReadEncoded();
        reply.Raw(_session.DeliverScriptMessages(value));
        return value.Length;
    }

    /// <summary>Checks a command again, because the user's permissions may have changed since it was queued.</summary>
    private void Readmit(RespCommand command, RespRequest request, string keyspace)
    {
        try
        {
            TransactionAdmission.Check(_session, command, keyspace, request.Arguments);
        }
        catch (CommandException refusal)
        {
            throw new CommandException($"EXECABORT Transaction discarded because of: {refusal.Message}");
        }
    }

    private Step Plan(RespCommand command, RespRequest request, string keyspace)
    {
        try
        {
            // In the batch, a flush bypasses the handler that audits it.
            if (command.Name is "FLUSHDB" or "FLUSHALL")
                _session.Audit(DatabaseCalls.DescribeIfDestructive(request.Arguments, keyspace)!);
            return command.Name is "EVALSHA" or "EVALSHA_RO"
                ? new Step(command, request, keyspace) { Script = ScriptLoading.Find(_session, request.Arguments), IsAtShard = true }
                : new Step(command, command.Translator?.Invoke(_session, request) ?? request, keyspace) { IsAtShard = true };
        }
        catch (CommandException error)
        {
            return new Step(command, request, keyspace, error.Message);
        }
    }

    private (string Keyspace, byte[] Key)? FirstKey(bool needsWrite)
    {
        foreach (Step step in _steps)
        {
            if (step.IsAtShard && (step.Command.Spec!.CanWrite || !needsWrite)
                && ShardCommands.FindKeys(step.Command.Spec, step.Request.Arguments) is [var first, ..])
            {
                return (step.Keyspace, step.Request.Arguments[first].ToArray());
            }
        }

        return null;
    }

    private Task<byte[]> SendAsync()
    {
        (string keyspace, byte[] key) = _route!.Value;
        bool isWrite = _steps.Exists(static step => step.IsAtShard && step.Command.Spec!.CanWrite);
        TransactionBatch batch = new(_watched);
        foreach (Step step in _steps.Where(static step => step.IsAtShard))
        {
            if (step.Script is { } script)
                batch.Add(step.Keyspace, step.Request, step.Command.Spec!.Name, script);
            else
                batch.Add(step.Keyspace, step.Request);
        }

        RespRequest request = batch.Encode();
        ShardCall call = new(_session, keyspace, _session.Server.Data.ShardOf(keyspace, key), key, isWrite)
        {
            Command = "EXEC",
            IsBarrier = true,
        };
        PrepareForGroup(call);
        return ShardCommands.CallAsync(_session, call, key, request);
    }

    /// <summary>A watched key's version doesn't show the earlier writes of a group, so a transaction with one runs alone.</summary>
    private void PrepareForGroup(ShardCall call)
    {
        call.IsGroupable = _watched is null && _steps.TrueForAll(static step => !step.IsAtShard || step.Command.Spec!.IsGroupable);
        foreach (Step step in _steps.Where(static step => step.IsAtShard))
        {
            foreach (int index in ShardCommands.FindKeys(step.Command.Spec!, step.Request.Arguments))
                call.AddKey(step.Keyspace, step.Request.Arguments[index]);
        }
    }

    private async Task RunAtPortAsync(Step step, RespWriter reply)
    {
        int start = reply.Buffer.Length;
        try
        {
            if (step.Command.Handler is { } handler)
                handler(_session, step.Request.Arguments, reply);
            else
                await step.Command.AsyncHandler!(_session, step.Request, reply).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            reply.Buffer.Truncate(start);
            reply.Error(_session.Server.Describe(failure));
        }
    }

    /// <summary>A queued command.</summary>
    /// <param name="Command">The command.</param>
    /// <param name="Request">Its arguments, after translation.</param>
    /// <param name="Keyspace">The keyspace that the SELECT commands before it have chosen.</param>
    /// <param name="Error">The reply, if the command cannot run.</param>
    private sealed record Step(RespCommand Command, RespRequest Request, string Keyspace, string? Error = null)
    {
        /// <summary>The script of an EVALSHA, which is not translated.</summary>
        public byte[]? Script { get; init; }

        public bool IsAtShard { get; init; }
    }
}
