using Grid.Commands;
using Grid.Commands.Algebra;
using Grid.Commands.Hashes;
using Grid.Commands.Lists;
using Grid.Commands.Sets;
using Grid.Commands.SortedSets;
using Xunit;

namespace Grid.Core.Tests.Commands.Models;

/// <summary>Compares every collection command with a plain model, for packed collections and trees, alone and in batches.</summary>
public sealed class ModelTests
{
    private const int PackedMembers = 16;
    private const int TreeMembers = 600;

    public static TheoryData<int, int, int> Cases =>
        new() { { 1, PackedMembers, 1 }, { 2, PackedMembers, 8 }, { 3, TreeMembers, 1 }, { 4, TreeMembers, 8 } };

    [Theory]
    [MemberData(nameof(Cases))]
    public void Hashes_match_a_dictionary(int seed, int members, int batchSize) =>
        Check(new HashModel(new Random(seed), members, batchSize), steps: 300, members, "hashtable", HashCommands.All);

    [Theory]
    [MemberData(nameof(Cases))]
    public void Lists_match_a_list(int seed, int members, int batchSize) =>
        Check(new ListModel(new Random(seed), members, batchSize), steps: 600, members, "quicklist", [.. ListCommands.All, .. QueueCommands.All]);

    [Theory]
    [MemberData(nameof(Cases))]
    public void Sets_match_a_set(int seed, int members, int batchSize) =>
        Check(new SetModel(new Random(seed), members, batchSize), steps: 400, members, "hashtable", [.. SetCommands.All, .. Algebra('S')]);

    [Theory]
    [MemberData(nameof(Cases))]
    public void Sorted_sets_match_a_dictionary_of_scores(int seed, int members, int batchSize) => Check(
        new SortedSetModel(new Random(seed), members, batchSize),
        steps: 800,
        members,
        "skiplist",
        [.. SortedSetCommands.All, .. RangeCommands.All, .. Algebra('Z')]);

    private static IEnumerable<CommandSpec> Algebra(char prefix) => AlgebraCommands.All.Where(command => command.Name[0] == prefix);

    private static void Check(CollectionModel model, int steps, int members, string treeEncoding, CommandSpec[] commands)
    {
        using (model)
            model.Run(steps);
        Assert.Empty(commands.Select(static command => command.Name).Except(model.CommandsUsed));
        Assert.Contains(members == TreeMembers ? treeEncoding : "listpack", model.EncodingsSeen);
    }
}
