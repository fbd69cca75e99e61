using System.Security.Cryptography;
using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Security.Users;
using Grid.Silo.Users;
using Microsoft.Extensions.Options;

namespace Grid.Silo.Security.Users;

/// <summary>
/// The administrator named in this silo's configuration. It restores access to a cluster that has no usable administrator, and ensures that
/// a user exists from the start, even if the metadata store has lost its data.
/// </summary>
/// <remarks>
/// Each combination of name and password is applied once and recorded in the user state, so that a restart does not undo later changes.
/// </remarks>
internal sealed class NamedAdministrator(IOptions<GridSecurityOptions> options) : IConfigurationValidator
{
    /// <summary>The configuration key.</summary>
    public const string Key = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.Administrator)}";

    private const string PasswordKey = $"{GridSecurityOptions.Section}:{nameof(GridSecurityOptions.AdministratorPassword)}";
    private const int TakenMax = 100;

    /// <summary>The user name, or an empty string if none is configured.</summary>
    public string Name => options.Value.Administrator;

    /// <exception cref="OrleansConfigurationException">The configured name or password hash is invalid.</exception>
    public void ValidateConfiguration()
    {
        if (Fault(options.Value) is { } fault)
            throw new OrleansConfigurationException(fault);
    }

    /// <summary>Returns the error in the settings as a sentence, or null if they are valid.</summary>
    public static string? Fault(GridSecurityOptions security)
    {
        if (security.Administrator.Length > 0 && !UserRules.IsName(security.Administrator))
            return $"{Key} is '{security.Administrator}', which is not a valid user name: {UserRules.NamesAre}.";
        if (security.AdministratorPassword.Length == 0)
            return null;
        if (security.Administrator.Length == 0)
            return $"{PasswordKey} is set, but {Key} is not. Set both.";
        return PasswordHash.IsHash(security.AdministratorPassword) ? null : $"{PasswordKey} is not a password hash. Run 'grid user hash' to create one.";
    }

    /// <summary>Returns the state with this user added as an administrator.</summary>
    /// <param name="state">The current state.</param>
    /// <returns>Null if no administrator is configured or the configuration was already applied.</returns>
    public UserState? AddTo(UserState state)
    {
        if (Name.Length == 0)
            return null;
        string mark = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes($"{Name}\n{options.Value.AdministratorPassword}")));
        if (state.Taken.Contains(mark))
            return null;
        UserRecord? before = state.Users.Find(user => user.Name == Name);
        string hash = options.Value.AdministratorPassword;
        UserRecord next = before is null || hash.Length > 0 ? new() { Name = Name, Password = hash } : before.Copy();
        next.Grants = ["*=all"];
        return new UserState { Version = state.Version + 1, Users = [.. state.Users.Where(user => user != before), next], Taken = [.. state.Taken.TakeLast(TakenMax - 1), mark], IsWrittenBack = state.IsWrittenBack };
    }
}
