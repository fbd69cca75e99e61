using System.Reflection;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Silo.Cuts;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests how a backup or an export learns whether the cluster can run transactions.</summary>
public sealed class OperatorCutSourceTests
{
    [Theory]
    [InlineData(FormatLevels.Commands, FormatLevels.Commands, "GetStatusAsync GetStatusAsync")]
    [InlineData(FormatLevels.Commands, FormatLevels.Extended, "GetStatusAsync GetMarksAsync GetMarksAsync")]
    [InlineData(FormatLevels.Extended, FormatLevels.Extended, "GetMarksAsync GetMarksAsync GetMarksAsync")]
    [InlineData(null, FormatLevels.Extended, "GetStatusAsync GetMarksAsync GetMarksAsync GetMarksAsync")]
    public async Task The_status_is_requested_only_if_the_level_may_have_risen(int? known, int current, string expected)
    {
        IGridOperatorGrain grid = DispatchProxy.Create<IGridOperatorGrain, RecordingGrid>();
        var recording = (RecordingGrid)(object)grid;
        recording.Level = current;
        OperatorCutSource source = new(grid, known);
        for (int i = 0; i < 3; i++)
            await source.GetMarksAsync(TestContext.Current.CancellationToken);
        Assert.Equal(expected, string.Join(' ', recording.Calls));
    }

    /// <summary>An operator grain that records its calls.</summary>
    public class RecordingGrid : DispatchProxy
    {
        public int Level { get; set; }

        public List<string> Calls { get; } = [];

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            Calls.Add(targetMethod!.Name);
            return targetMethod.Name == nameof(IGridOperatorGrain.GetStatusAsync)
                ? Task.FromResult(new ClusterStatus { Silos = [], Shards = [], Replicas = 0, Warnings = [], FormatLevel = Level })
                : Task.FromResult<IReadOnlyList<ShardMark>>([]);
        }
    }
}
