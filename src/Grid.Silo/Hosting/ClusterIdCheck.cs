using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Grid.Silo.Hosting;

/// <summary>Keeps Grid's settings from renaming the application's Orleans cluster.</summary>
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
        if (settings.Silo is { ClusterId: "", ServiceId: "" })
            return ValidateOptionsResult.Skip;
        ClusterOptions own = SettingsBinding.ReadOwnIds(services);
        List<string> errors = [];
        Check(nameof(own.ClusterId), own.ClusterId, settings.Silo.ClusterId, options.ClusterId);
        Check(nameof(own.ServiceId), own.ServiceId, settings.Silo.ServiceId, options.ServiceId);
        return errors.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(errors);

        void Check(string id, string present, string configured, string effective)
        {
            if (effective != configured || effective == present || IsReplaceable(id, present))
                return;
            string key = SiloSection.IsSet(settings.Configuration, id)
                ? $"{SiloSection.Section}:{id}"
                : HostSettings.ConnectionKeyIn(settings.Configuration);
            errors.Add(
                $"{key} would change the application's {id} from '{present}' to '{configured}', and a silo finds its cluster and its " +
                $"stored data only under one ID. Give that setting and {nameof(ClusterOptions)}.{id} the ID that the cluster has had " +
                "so far, or remove the one that differs from it.");
        }
    }

    /// <summary>Aspire writes random IDs to the <c>Orleans</c> section, which those of its Grid resource must replace.</summary>
    private bool IsReplaceable(string id, string present) => present is ClusterOptions.DefaultClusterId or DevelopmentId
        ? setup.NamesCluster || setup.UsesEmbeddedStore || setup.UsesDevelopmentClustering
        : setup.NamesCluster && present == settings.Configuration[$"{nameof(Orleans)}:{id}"];
}
