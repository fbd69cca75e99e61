using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Keeps <c>silo.AddGrid()</c> from renaming the Orleans cluster to which it adds Grid.</summary>
/// <remarks>
/// Providers store the membership, the grain state and Grid's metadata under these IDs, and can't be asked about other ones. Orleans'
/// placeholders can be replaced in the embedded and development stores, where the data directory and the other silos notice a change.
/// </remarks>
internal sealed class ClusterIdCheck(IServiceProvider services, SiloSetup setup, HostSettings settings) : IValidateOptions<ClusterOptions>
{
    /// <summary>The IDs that <c>UseLocalhostClustering()</c> chooses.</summary>
    private const string DevelopmentId = "dev";

    public ValidateOptionsResult Validate(string? name, ClusterOptions options)
    {
        if (setup.NamesCluster || settings.Silo is { ClusterId: "", ServiceId: "" })
            return ValidateOptionsResult.Skip;
        ClusterOptions own = SettingsBinding.ReadOwnIds(services);
        List<string> errors = [];
        Check(nameof(own.ClusterId), own.ClusterId, settings.Silo.ClusterId, options.ClusterId, "leave its cluster");
        Check(nameof(own.ServiceId), own.ServiceId, settings.Silo.ServiceId, options.ServiceId, "not find its stored data");
        return errors.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(errors);

        void Check(string id, string present, string configured, string effective, string consequence)
        {
            if (effective != configured || effective == present || IsReplaceable(present))
                return;
            string key = SiloSection.IsSet(settings.Configuration, id)
                ? $"{SiloSection.Section}:{id}"
                : HostSettings.ConnectionKeyIn(settings.Configuration);
            errors.Add(
                $"{key} would change the application's {id} from '{present}' to '{configured}', so this silo would {consequence}. " +
                $"Remove that ID from the setting. For a new cluster, set Orleans:{id} or {nameof(ClusterOptions)} to it.");
        }
    }

    private bool IsReplaceable(string id) =>
        id is ClusterOptions.DefaultClusterId or DevelopmentId && (setup.UsesEmbeddedStore || setup.UsesDevelopmentClustering);
}
