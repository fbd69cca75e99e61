using Grid.Commands.Algebra;
using Grid.Commands.Batches;
using Grid.Commands.Databases;
using Grid.Commands.Geospatial;
using Grid.Commands.Hashes;
using Grid.Commands.HyperLogLogs;
using Grid.Commands.Keys;
using Grid.Commands.Lists;
using Grid.Commands.Queries;
using Grid.Commands.Scans;
using Grid.Commands.Sets;
using Grid.Commands.SortedSets;
using Grid.Commands.Stores;
using Grid.Commands.Streams;
using Grid.Commands.Strings;
using Grid.Commands.Transfer;
using Grid.Commands.Unique;
using Grid.Formats.Commands;

namespace Grid.Commands;

/// <summary>An immutable set of commands by name.</summary>
internal sealed class CommandTable
{
    private readonly CommandNames<CommandSpec> _names;

    private CommandTable(IEnumerable<CommandSpec> commands) => _names = new(commands, static command => command.Name);

    /// <summary>The commands that need nothing from the host.</summary>
    public static CommandTable Standard { get; } = new(
    [
        .. KeyCommands.All,
        .. ExpiryCommands.All,
        .. SortCommand.All,
        .. StringCommands.All,
        PatchCommand.Spec,
        .. BitCommands.All,
        .. HyperLogLogCommands.All,
        .. HashCommands.All,
        .. FieldExpiryCommands.All,
        .. ListCommands.All,
        .. QueueCommands.All,
        .. SetCommands.All,
        .. SortedSetCommands.All,
        .. RangeCommands.All,
        .. GeoCommands.All,
        .. AlgebraCommands.All,
        .. ScanCommands.All,
        .. DatabaseCommands.All,
        .. BatchCommands.All,
        .. StreamCommands.All,
        .. QueryCommands.All,
        .. UniqueCommands.All,
        .. DumpCommands.All,
        .. PieceCommands.All,
        .. StoreCommands.All,
    ]);

    public IReadOnlyList<CommandSpec> All => _names.All;

    /// <summary>Returns a table with additional commands.</summary>
    public CommandTable With(IEnumerable<CommandSpec> commands) => new([.. All, .. commands]);

    /// <summary>Returns the command with a name in any case, or null.</summary>
    public CommandSpec? Find(ReadOnlySpan<byte> name) => _names.Find(name);
}
