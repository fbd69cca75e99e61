using System.Text.Json.Nodes;
using Grid.Cluster.Tests.Server;
using Grid.Replication.Layout;
using k8s.Models;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <summary>Tests the autoscaler in the production overlay, and the steps that it can choose.</summary>
public sealed class AutoscalingTests
{
    private const string Overlay = "overlays/production";
    private const int Zones = 3;
    private const int Replicas = 2;
    private const int Shards = 64;
    private const long LimitBytes = 1L << 30;

    [Fact]
    public async Task Uncommented_in_the_overlay_the_autoscaler_alone_decides_how_many_silos_there_are()
    {
        using TemporaryDirectory home = new();
        string copy = home.Sub("kubernetes");
        foreach (string file in Directory.GetFiles(Kustomized.Folder, "*.*", SearchOption.AllDirectories))
        {
            string target = Path.Combine(copy, Path.GetRelativePath(Kustomized.Folder, file));
            Directory.CreateDirectory(Path.GetDirectoryName(target)!);
            File.Copy(file, target);
        }

        string kustomization = Path.Combine(copy, Overlay, "kustomization.yaml");
        string text = await File.ReadAllTextAsync(kustomization, TestContext.Current.CancellationToken);
        string whole = text.Replace("\n#  - ", "\n  - ", StringComparison.Ordinal);
        Assert.NotEqual(text, whole);
        await File.WriteAllTextAsync(kustomization, whole, TestContext.Current.CancellationToken);

        Kustomized built = await Kustomized.BuildAsync(Path.Combine(copy, Overlay));
        Assert.Null(built.Silos.Spec.Replicas);
        Assert.Single(built.All<V2HorizontalPodAutoscaler>());
        Assert.Single(built.All<PodMonitor>());
        Assert.Equal(6, (await Kustomized.BuildAsync(Overlay)).Silos.Spec.Replicas);
    }

    [Fact]
    public async Task The_data_fits_after_every_scale_in_that_the_autoscaler_can_choose()
    {
        V2HorizontalPodAutoscalerSpec scaler =
            Assert.Single((await Kustomized.BuildAsync(Overlay, "autoscaling")).All<V2HorizontalPodAutoscaler>()).Spec;
        V2MetricSpec metric = Assert.Single(scaler.Metrics, static metric => metric.Pods?.Metric.Name == "grid_silo_data_utilization");
        string schema = Path.Combine(ConfigurationPagesTests.Root(), "deploy", "helm", "grid", "values.schema.json");
        JsonNode percent = JsonNode.Parse(File.ReadAllText(schema))!["properties"]!["autoscaling"]!["properties"]!["dataPercent"]!;

        // The chart requires a spare silo.
        for (int remaining = Replicas + 2; remaining < scaler.MaxReplicas; remaining++)
        {
            Assert.True(FitsAfterScaleIn(metric.Pods.Target.AverageValue.ToDouble(), remaining), $"{remaining} silos, by default");
            Assert.True(FitsAfterScaleIn((int)percent["maximum"]! / 100.0, remaining), $"{remaining} silos, at the highest target");
        }

        // One of five silos is alone in its zone, and holds five thirds of the average.
        Assert.False(FitsAfterScaleIn(target: 0.6, remaining: 5));
    }

    /// <summary>Returns whether every shard keeps a copy in each zone, with the most data at which the autoscaler removes a silo.</summary>
    /// <remarks>The autoscaler keeps at least the sum of the silos' values, divided by the target and rounded up.</remarks>
    private static bool FitsAfterScaleIn(double target, int remaining)
    {
        long copyBytes = (long)(target * remaining * LimitBytes / (Shards * (Replicas + 1)));
        CopySize size = new(copyBytes, copyBytes);
        LayoutSilo[] silos = [.. Enumerable.Range(0, remaining + 1).Select(static pod =>
            new LayoutSilo($"grid-{pod}", $"zone-{pod % Zones}", Weight: 100, Draining: false) { CapacityBytes = LimitBytes })];
        ShardPlaces[] before = LayoutPlanner.Plan([.. Enumerable.Repeat(new ShardPlaces("", []) { Size = size }, Shards)], Replicas, silos);

        ShardPlaces[] after =
            LayoutPlanner.Plan([.. before.Select(shard => shard with { Size = size })], Replicas, silos[..remaining], balance: false);

        return after.All(shard => silos.Where(silo => shard.Copies.Contains(silo.Silo)).DistinctBy(silo => silo.Zone).Count() == Zones);
    }
}
