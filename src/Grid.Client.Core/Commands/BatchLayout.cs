using Grid.Client.Operations;
using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>Encodes the commands of a batch or a trial with their <see cref="CollectionLifetime"/>, and finds their replies.</summary>
internal readonly struct BatchLayout
{
    /// <summary>The shape of each command, or null if all are plain.</summary>
    private readonly Shape[]? _shapes;

    private BatchLayout(Shape[] shapes) => _shapes = shapes;

    private enum Shape : byte
    {
        Plain,

        /// <summary>The command is followed by the one that sets the expiry.</summary>
        Followed,

        /// <summary>An earlier write may have removed the collection, so the shard chooses one of two alternatives.</summary>
        Alternatives,
    }

    /// <summary>Adds the keyspace and the bytes of each command to a call.</summary>
    public static BatchLayout Write(CommandBuilder call, ReadOnlySpan<RecordedCommand> commands)
    {
        BatchLayout layout = Plan(commands);
        for (int i = 0; i < commands.Length; i++)
        {
            RecordedCommand command = commands[i];
            Shape shape = layout.ShapeOf(i);
            if (shape == Shape.Alternatives)
                command.Lifetime!.AddAlternatives(call, command.Origin.Keyspace, command.Encoded);
            else
                call.Add(command.Origin.Keyspace).Add(command.Encoded);
            if (shape == Shape.Followed)
                call.Add(command.Lifetime!.Entry.Keyspace).Add(command.Lifetime.After(command.Creation));
        }

        return layout;
    }

    /// <summary>Reads the reply to the command with an index. The reader must be after the replies to all earlier ones.</summary>
    public ReadOnlySpan<byte> ReadReply(scoped ref RespReader replies, int index)
    {
        ReadOnlySpan<byte> first = replies.ReadEncoded();
        if (ShapeOf(index) == Shape.Plain)
            return first;
        ReadOnlySpan<byte> second = replies.ReadEncoded();
        if (ShapeOf(index) == Shape.Followed)
            return first;

        // The alternative that has not run replies with the index of its condition. In a trial, the other can reply with an error.
        ReadOnlySpan<byte> chosen = first[0] == (byte)RespType.Integer ? second : first;
        RespReader nested = new(chosen);
        return nested.Read().Type == RespType.Error ? chosen : nested.ReadEncoded();
    }

    private static BatchLayout Plan(ReadOnlySpan<RecordedCommand> commands)
    {
        bool hasLifetime = false;
        foreach (RecordedCommand command in commands)
            hasLifetime |= command.Lifetime is not null;
        if (!hasLifetime)
            return default;

        // For each entry that was written, whether it certainly exists.
        Dictionary<(string Keyspace, GridKey Key), bool> written = [];
        var shapes = new Shape[commands.Length];
        for (int i = 0; i < commands.Length; i++)
        {
            RecordedCommand command = commands[i];
            if (command.Lifetime?.Entry is { } target)
            {
                shapes[i] = command.Creation == Creation.Replaces || !written.TryGetValue((target.Keyspace, target.Key), out bool exists)
                    ? Shape.Followed
                    : exists ? Shape.Plain : Shape.Alternatives;
            }

            foreach (CallKey key in command.Keys.Where(static key => key.IsWritten))
                written[(key.Keyspace, key.Key)] = command is { Lifetime: not null, Creation: Creation.Adds };
        }

        return new BatchLayout(shapes);
    }

    private Shape ShapeOf(int index) => _shapes?[index] ?? Shape.Plain;
}
