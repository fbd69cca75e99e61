using Grid.Client.TypeChanges;

namespace Grid.Client.Commands;

/// <summary>Records one command in a batch instead of sending it. Not thread-safe.</summary>
internal sealed class BatchChannel(BatchRecorder recorder, ClusterChannel origin) : CommandChannel(origin.Keyspace, origin.Serializer)
{
    private RecordedCommand? _command;
    private bool _isClosed;

    /// <summary>The channel of the keyspace object that the command was given with.</summary>
    public ClusterChannel Origin => origin;

    /// <summary>The task of the recorded command, or null if there is none.</summary>
    public Task? Recorded { get; private set; }

    public override UpdateScope? Scope => recorder.Scope;

    public override TypeGuard Guard => origin.Guard;

    public override bool DropsUnknownMembers => origin.Calls.DropsUnknownMembers;

    public override DateTimeOffset UtcNow => origin.UtcNow;

    /// <summary>Records a command and disposes of its builder. The task completes only if the batch is applied.</summary>
    public Task<T> Record<T>(CommandEffect effect, ReadOnlySpan<byte> key, CommandBuilder command, ReplyParser<T> parser, object? state)
    {
        using (command)
        {
            if (_isClosed || _command is not null)
                throw new InvalidOperationException($"The delegate of {nameof(GridBatch)}.Add can call only one method, before it returns.");
            TaskCompletionSource<T> result = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _command = RecordedCommand.Of(origin, effect, key, command, reply =>
            {
                try
                {
                    result.SetResult(parser.Parse(reply, state, Keyspace));
                }
                catch (GridSerializationException unreadable)
                {
                    result.SetException(unreadable);
                }
            });
            recorder.Commands.Add(_command);
            Recorded = result.Task;
            return result.Task;
        }
    }

    public override ValueTask<T> SendAsync<T>(
        CommandEffect effect,
        ReadOnlySpan<byte> key,
        CommandBuilder command,
        ReplyParser<T> parser,
        object? state,
        in CallOptions options,
        CancellationToken token) => new(Record(effect, key, command, parser, state));

    /// <summary>Removes the recorded command from the batch.</summary>
    public void Discard() => recorder.Commands.RemoveAll(command => ReferenceEquals(command, _command));

    public void Close() => _isClosed = true;
}
