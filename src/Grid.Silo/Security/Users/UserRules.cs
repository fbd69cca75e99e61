using Grid.Client.Contracts.Operator;
using Grid.Client.Security;
using Grid.Silo.Users;

namespace Grid.Silo.Security.Users;

/// <summary>Pure functions that validate and apply changes to the users.</summary>
internal static class UserRules
{
    private const int NameLengthMax = 200;
    private const int UsersMax = 10_000;
    private const int GrantsMax = 1000;

    /// <summary>The rules for user names, as a clause.</summary>
    public static string NamesAre { get; } = $"a name must have 1 to {NameLengthMax} characters, no control characters, and no leading or trailing spaces";

    /// <summary>Returns whether a string is a valid user name.</summary>
    public static bool IsName(string name) => name.Length is > 0 and <= NameLengthMax && !name.Any(char.IsControl) && name == name.Trim();

    /// <summary>Adds or updates a user.</summary>
    public static (UserRecord[] Next, string? Problem) Set(IReadOnlyList<UserRecord> users, UserRecord user, bool isNew)
    {
        UserRecord? before = users.FirstOrDefault(known => known.Name == user.Name);
        if (!IsName(user.Name))
            return Not(NamesAre);
        if (isNew != (before is null))
            return Not(isNew ? $"user '{user.Name}' already exists; use 'grid user grant' to change permissions" : $"user '{user.Name}' does not exist");
        if (users.Count == UsersMax || user.Grants.Count > GrantsMax)
            return Not($"a cluster can have at most {UsersMax} users, each with at most {GrantsMax} grants");
        if (user.Password.Length > 0 && !PasswordHash.IsHash(user.Password))
            return Not("the password hash is not in a format that this version supports");
        foreach (string grant in user.Grants)
        {
            if (UserGrant.Parse(grant, out string? problem) is null)
                return Not(problem!.TrimEnd('.'));
        }

        UserRecord next = new() { Name = user.Name, Password = user.Password.Length > 0 || before is null ? user.Password : before.Password, Grants = [.. user.Grants.Distinct()] };
        return Checked([.. users.Where(known => known != before), next]);
    }

    /// <summary>Removes a user.</summary>
    public static (UserRecord[] Next, string? Problem) Remove(IReadOnlyList<UserRecord> users, string name)
    {
        UserRecord[] next = [.. users.Where(user => user.Name != name)];
        return next.Length == users.Count ? Not($"user '{name}' does not exist") : next.Length == 0 ? (next, null) : Checked(next);
    }

    /// <summary>Returns the state to restore to a store that has lost the users or their latest changes.</summary>
    /// <param name="stored">The state in the store.</param>
    /// <param name="isThere">Whether the store has a state.</param>
    /// <param name="known">The state known to this silo.</param>
    /// <param name="isNoted">Whether <paramref name="known"/> was loaded from disk at startup. If so, a state in the store wins unless
    /// another silo restored it, so that a removed user does not return just because a silo with an older copy started first.</param>
    /// <returns>Null if the store is up to date.</returns>
    public static UserState? WriteBack(UserState stored, bool isThere, UserState known, bool isNoted) => stored.Version >= known.Version || (isNoted && isThere && !stored.IsWrittenBack)
        ? null
        : new UserState { Version = known.Version, Users = known.Users, Taken = known.Taken, IsWrittenBack = true };

    /// <summary>Ensures that at least one user is an administrator.</summary>
    private static (UserRecord[] Next, string? Problem) Checked(UserRecord[] next) => next.Any(static user => new KnownUser(user).Everywhere.HasFlag(GridPermissions.Administer))
        ? (next, null)
        : Not("the cluster would have no administrator; the first user, and at least one user at all times, must have *=administer or *=all");

    private static (UserRecord[] Next, string? Problem) Not(string problem) => ([], problem);
}
