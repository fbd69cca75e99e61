using Grid.Silo.Features;
using Grid.Silo.Keyspaces;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Hosting;

/// <summary>Validates <see cref="GridOptions"/> at startup and reports every invalid setting.</summary>
internal sealed class GridOptionsValidator : IValidateOptions<GridOptions>
{
    public ValidateOptionsResult Validate(string? name, GridOptions options)
    {
        List<string> faults = SettingRules.Check(GridConstants.ConfigurationSection, options);
        faults.AddRange(RespSettingRules.Check(options));
        foreach ((string keyspace, KeyspaceLimits limits) in options.Keyspaces)
        {
            const string Section = $"{GridConstants.ConfigurationSection}:{nameof(GridOptions.Keyspaces)}";
            List<string> ofKeyspace = SettingRules.Check($"{Section}:{keyspace}", limits);
            if (ofKeyspace.Count == 0 && KeyspaceRules.LossBy(limits.ToSettings(), keyspace) is { } loss)
                ofKeyspace.Add($"{Section}:{loss}.");
            if (limits is { LeasedCache: true, IdleMs: > 0 })
                ofKeyspace.Add($"{Section}:{keyspace} cannot have both LeasedCache and IdleMs, because the primary does not see cached reads.");
            faults.AddRange(ofKeyspace);
        }

        return faults.Count == 0 ? ValidateOptionsResult.Success : ValidateOptionsResult.Fail(faults);
    }
}
