# Turns the record of an earlier release into one of the present version. No other part knows the earlier versions.
#
#   version 1 has no line with its version. It knows neither the owner's images nor who has installed rpcbind, and the
#             user lending has its home in /home.
#   version 2 does not know who has installed rpcbind. If its seventh line is the one below, it describes a server that
#             was prepared by hand, and knows only what version 1 does.
#   version 3 lacks only its number, by which earlier releases stop before they would drop the limits of a key.

migrate_record() {
    case $(sed -n 1p "$record/changes") in
    'version 3') stored=3 ;;
    'version 2') if [ "$(sed -n 7p "$record/changes")" = 'folder /etc/containerd' ]; then stored=1; else stored=2; fi ;;
    version*) return 0 ;;
    *) stored=1 ;;
    esac
    {
        echo "$RECORD_VERSION"
        [ $stored -ge 3 ] || echo 'unknown rpcbind'
        [ $stored -ge 2 ] || echo 'unknown images'
        [ $stored -ge 2 ] || ! was_prepared || echo 'home /home/lending'
        sed '1 { /^version /d; }' "$record/changes"
    } >"$record/migrated"
    mv "$record/migrated" "$record/changes"
}
