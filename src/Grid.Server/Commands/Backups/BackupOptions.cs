using System.CommandLine;
using System.CommandLine.Parsing;
using System.Net;
using Grid.Server.Backups;
using Grid.Server.Backups.Stores;
using Grid.Server.Clusters;
using Grid.Server.Commands.Transfer;
using Grid.Server.Formatting;

namespace Grid.Server.Commands.Backups;

/// <summary>The arguments of <c>grid backup</c>.</summary>
internal sealed class BackupOptions
{
    private const int KeepMax = 10_000;

    private static readonly TimeSpan DefaultRetention = TimeSpan.FromDays(7);

    private readonly Option<int> _keep = new("--keep")
    {
        Description = "The number of backups to retain, including this one. Older backups are deleted.",
        HelpName = "NUMBER",
        DefaultValueFactory = _ => 3,
    };
    private readonly Option<TimeSpan?> _retain = new("--retain")
    {
        Description = "Retain backups by age instead of --keep, for example 36h or 30d. Default with --continuous: 7d.",
        HelpName = "DURATION",
        CustomParser = ParseRetention,
    };
    private readonly Option<bool> _acceptShrink = new("--accept-shrink")
    {
        Description = "Also delete old backups from before the cluster or a keyspace lost more than half of its entries. " +
            "By default, they are retained.",
    };
    private readonly Option<Packing> _compression = new("--compression")
    {
        Description = "The compression of new files. With none, each shard's checkpoint is a plain RDB file.",
        HelpName = "none|lz4|zstd",
        DefaultValueFactory = _ => Packing.Lz4,
    };

    public Argument<string> Location { get; } = new("LOCATION")
    {
        Description = $"The location of this cluster's backups: {BackupLocation.Forms}. A directory is created if it does not exist.",
    };

    public Option<bool> Continuous { get; } = new("--continuous")
    {
        Description = "Keep running, and store all changes every 10 s, so that 'grid restore --at' can restore any time.",
    };

    public Option<bool> Users { get; } = new("--users")
    {
        Description = "Include the users, their permissions and their password hashes. Needs the administer permission.",
    };

    public Option<bool> TryUsers { get; } = new("--try-users") { Description = "Like --users, but only warn without that permission." };

    public Option<IPEndPoint?> Metrics { get; } = new("--metrics")
    {
        Description = "With --continuous, serve /metrics for Prometheus at this address, for example 0.0.0.0:9464.",
        HelpName = "ADDRESS:PORT",
        CustomParser = ParseEndpoint,
    };

    public CutOption PerShard { get; } = new();

    public IncompleteOption AllowIncomplete { get; } = new();

    public Option<bool> Json { get; } = new("--json") { Description = "Print the result as JSON." };

    public ConnectOptions Connect { get; } = new();

    public void AddTo(Command command)
    {
        command.Add(Location);
        Option[] all =
            [Continuous, _keep, _retain, _acceptShrink, Users, TryUsers, _compression, Metrics, PerShard, AllowIncomplete, Json];
        Array.ForEach(all, command.Add);
        Connect.AddTo(command);
        command.Validators.Add(ValidateCombination);
        _keep.Validators.Add(result =>
        {
            if (result.Tokens.Count > 0 && result.GetValue(_keep) is not (>= 1 and <= KeepMax))
                result.AddError($"--keep must be between 1 and {KeepMax}.");
        });
    }

    public bool IncludesUsers(ParseResult parsed) => parsed.GetValue(Users) || parsed.GetValue(TryUsers);

    public BackupSettings SettingsOf(ParseResult parsed, ClusterConnection cluster) => new()
    {
        Cluster = cluster.Plan.ClusterId,
        IsContinuous = parsed.GetValue(Continuous),
        Keep = parsed.GetValue(_keep),
        Retain = parsed.GetValue(_retain) ?? (parsed.GetValue(Continuous) ? DefaultRetention : null),
        AcceptShrink = parsed.GetValue(_acceptShrink),
        Codec = parsed.GetValue(_compression).ToCodec(),
    };

    /// <summary>Accepts only hours and days. A number that was meant as days or months would otherwise delete almost all backups.</summary>
    private static TimeSpan? ParseRetention(ArgumentResult result)
    {
        string text = result.Tokens[^1].Value;
        if (text is [.., 'h' or 'd'] && TimeText.TryParse(text, out TimeSpan age))
            return age;
        result.AddError($"--retain {text}: expected hours or days, for example 36h or 30d.");
        return null;
    }

    private static IPEndPoint? ParseEndpoint(ArgumentResult result)
    {
        if (IPEndPoint.TryParse(result.Tokens[^1].Value, out IPEndPoint? endpoint) && endpoint.Port > 0)
            return endpoint;
        result.AddError("--metrics needs an IP address and a port, for example 0.0.0.0:9464.");
        return null;
    }

    private void ValidateCombination(CommandResult result)
    {
        (Option, Option)[] conflicts = [(_keep, _retain), (_keep, Continuous), (PerShard, Continuous), (Json, Continuous)];
        foreach ((Option one, Option other) in conflicts)
        {
            if (IsGiven(one) && IsGiven(other))
                result.AddError($"{one.Name} cannot be combined with {other.Name}.");
        }

        if (IsGiven(Metrics) && !IsGiven(Continuous))
            result.AddError("--metrics needs --continuous.");

        bool IsGiven(Option option) => result.GetResult(option) is { Implicit: false };
    }
}
